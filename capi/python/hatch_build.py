# SPDX-License-Identifier: Apache-2.0
"""Adds the native libraries to the wheel.

libnervix is built with Go, unless NERVIX_PREFIX names a prefix that `make capi` has installed.
"""

import os
import platform
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

PACKAGE = Path(__file__).resolve().parent
REPOSITORY = PACKAGE.parent.parent


def build_libnervix(output):
    go = shutil.which("go") or shutil.which("/usr/local/go/bin/go")
    if not go:
        raise SystemExit("Building nervix needs Go 1.27. Put go on PATH, or install the wheel from `make dist`.")
    ldflags = f"""-s -w -extldflags '-Wl,-z,now -Xlinker "--version-script={REPOSITORY}/capi/nervix.map"'"""
    flags = ["-buildmode=c-shared", "-trimpath", "-buildvcs=false", "-ldflags", ldflags]
    environment = {**os.environ, "CGO_ENABLED": "1", "GOWORK": "off"}
    subprocess.run([go, "build", *flags, "-o", output, "./capi"], cwd=REPOSITORY, env=environment, check=True)


def build_helper(output):
    compiler = shlex.split(os.environ.get("CC") or "cc")
    if not shutil.which(compiler[0]):
        raise SystemExit("Building nervix needs a C compiler. Install gcc, or install the wheel from `make dist`.")
    flags = ["-O2", "-shared", "-fPIC", "-s", f"-I{REPOSITORY}/include"]
    subprocess.run([*compiler, *flags, "-o", output, PACKAGE / "arrow_helper.c"], check=True)


class NativeLibraries(BuildHookInterface):
    def initialize(self, version, build_data):
        libc, libc_version = platform.libc_ver()
        if libc != "glibc":
            raise SystemExit("nervix needs Linux with glibc.")
        self.scratch = tempfile.TemporaryDirectory()
        helper = f"{self.scratch.name}/arrow_helper.so"
        build_helper(helper)

        licenses = [REPOSITORY / "LICENSE", REPOSITORY / "NOTICE"]
        prefix = os.environ.get("NERVIX_PREFIX")
        if prefix:
            library = os.path.realpath(f"{prefix}/lib/libnervix.so")
            licenses.append(Path(prefix, "share/nervix/THIRD_PARTY"))
        else:
            library = f"{self.scratch.name}/libnervix.so"
            build_libnervix(library)

        # A directory beside the package is also found after an editable installation.
        build_data["force_include"][library] = "nervix_libs/libnervix.so"
        build_data["force_include"][helper] = "nervix_libs/arrow_helper.so"
        build_data["force_include"].update({str(path): f"nervix_libs/{path.name}" for path in licenses})
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-manylinux_{'_'.join(libc_version.split('.')[:2])}_{platform.machine()}"

    def finalize(self, version, build_data, artifact_path):
        self.scratch.cleanup()
