# SPDX-License-Identifier: Apache-2.0
"""Runs the tests against the nervixd in $NERVIX_PROGRAMS, by default the repository's bin."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).resolve().parents[3]
PROGRAMS = Path(os.environ.get("NERVIX_PROGRAMS", REPOSITORY / "bin"))


def eventually(get, want):
    deadline = time.monotonic() + 90
    while (got := get()) != want and time.monotonic() < deadline:
        time.sleep(0.1)
    assert got == want


class Database:
    """A new database on the node, and the file that its scripted connector reads."""

    def __init__(self, node, name, path):
        self.node = node
        self.name = name
        self.path = path
        path.touch()

    def run(self, statements, check=True):
        command = [PROGRAMS / "nervix", "--context", self.node / "data/context.json", "--domain", self.name]
        done = subprocess.run([*command, "-c", statements], capture_output=True, text=True)
        assert done.returncode == 0 or not check, done
        return done

    def start(self, kind, statements, config="", check=True):
        client = f"CREATE CLIENT c TYPE PLUGIN '{kind}' CONFIG {{'path' = '{self.path}'{config}}};"
        program = self.path.with_suffix(".nspl")
        program.write_text(f"CREATE DOMAIN {self.name}; USE {self.name}; {client} {statements} START;")
        command = [PROGRAMS / "nervix", "--context", self.node / "data/context.json", "apply", program]
        return subprocess.run(command, capture_output=True, text=True, check=check)

    def append(self, *calls):
        with self.path.open("a") as file:
            file.write("".join(json.dumps(call) + "\n" for call in calls))

    def expect(self, query, rows):
        def result():
            return [tuple(json.loads(line).values()) for line in self.run(query, check=False).stdout.splitlines()]

        eventually(result, rows)

    def log(self):
        records = [
            json.loads(line) for line in (self.node / "log").read_text().splitlines(keepends=True) if line[-1] == "\n"
        ]
        return [record for record in records if record.get("domain") == self.name]

    def kill_connector(self):
        started = [record for record in self.log() if record["msg"] == "connector started"]
        os.kill(started[-1]["pid"], signal.SIGKILL)


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    """The directory of a running node that has the scripted connectors."""
    directory = tmp_path_factory.mktemp("node")
    (directory / "connectors").mkdir()
    for kind in ("log", "varies", "capture"):
        program = directory / "connectors" / kind
        program.write_text(
            f'#!/usr/bin/env -S "{sys.executable}"\n' + Path(__file__).with_name("scripted.py").read_text()
        )
        program.chmod(0o755)
        program.with_suffix(".json").write_bytes(subprocess.check_output([program, "--descriptor"]))

    command = ["setpriv", "--pdeathsig=KILL", PROGRAMS / "nervixd", "serve", "--data=data", "--connectors=connectors"]
    command += [f"--{name}-listen=127.0.0.1:0" for name in ("session", "http", "admin", "console", "postgres")]
    command += ["--log-format=json", "--log-level=debug"]
    with (
        open(directory / "log", "w") as log,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True, cwd=directory) as process,
    ):
        try:
            assert "ready" in process.stdout.readline()
            yield directory
        finally:
            process.kill()


@pytest.fixture
def database(node, tmp_path):
    return Database(node, tmp_path.name.lower(), tmp_path / "script")
