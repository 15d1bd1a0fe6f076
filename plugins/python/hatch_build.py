# SPDX-License-Identifier: Apache-2.0
"""Generates the classes of the protocol's messages when a wheel is built."""

import subprocess
import sys
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class GenerateMessages(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        package = "src/nervix_connector"
        arguments = ["--proto_path=../proto/v1", f"--python_out={package}", f"--pyi_out={package}", "connector.proto"]
        subprocess.run([sys.executable, "-m", "grpc_tools.protoc", *arguments], cwd=self.root, check=True)
