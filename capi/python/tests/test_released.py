# SPDX-License-Identifier: Apache-2.0
"""Runs programs that were written for released versions. Neither they nor their outputs are ever edited."""

import os
import subprocess
import sys
from pathlib import Path


def test_program_for_1_2_prints_the_same() -> None:
    program = Path(__file__).parent / "released/client_1_2.py"
    command = [sys.executable, "-X", "utf8", program, os.environ["NERVIX_CONTEXT"]]
    finished = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=90)
    assert finished.returncode == 0, finished.stderr
    assert finished.stdout == program.with_suffix(".txt").read_text(encoding="utf-8")
