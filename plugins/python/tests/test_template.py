# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys

from conftest import PROGRAMS, REPOSITORY


def test_template_passes_verify_and_type_checks(tmp_path):
    project = tmp_path / "shop"
    init = [PROGRAMS / "nervixd", "connector", "init", project, "--language=python", f"--checkout={REPOSITORY}"]
    subprocess.run(init, check=True)

    # This environment has the SDK already.
    make = ["make", "--silent", "try", "verify", f"VENV={sys.prefix}", f"--old-file={sys.prefix}/ready"]
    environment = os.environ | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}", "MAKEFLAGS": ""}
    done = subprocess.run(make, cwd=project, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done
    assert done.stdout.startswith('{"item":"coffee","total":4}\n{"item":"tea","total":8}\n')
    assert "12 hold, 0 fail" in done.stderr
    assert (project / "data/copy.ndjson").read_text() == (project / "data/orders.ndjson").read_text()

    mypy = [sys.executable, "-m", "mypy", "--strict", f"--cache-dir={sys.prefix}/mypy", "src/__main__.py"]
    subprocess.run(mypy, cwd=project, check=True)
