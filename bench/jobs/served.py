# SPDX-License-Identifier: Apache-2.0
"""Measures the server that owns a domain, alone or in a local cluster. Linux only."""

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

TIMEOUT = 600  # seconds


def children(pid: int) -> list[int]:
    found = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, text=True, check=False)
    return [int(child) for child in found.stdout.split()]


def cpu_seconds(pid: int) -> float:
    """Returns the CPU time of a process and its children, both running and ended."""

    def ticks(process: int) -> int:
        fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:15]))  # utime, stime, cutime, cstime

    # The parent is read first, so that a child that ends meanwhile does not count twice.
    while True:
        try:
            return sum(map(ticks, [pid, *children(pid)])) / os.sysconf("SC_CLK_TCK")
        except (FileNotFoundError, ProcessLookupError):
            if not Path(f"/proc/{pid}").exists():
                raise


class Server:
    """A server or local cluster with an empty data directory below the current directory."""

    def __init__(self, nervixd: Path, nodes: int, postgres: bool) -> None:
        self.client = nervixd.with_name("nervix")
        self.data = Path.cwd() / "data"
        self.log = Path.cwd() / "server.log"
        shutil.rmtree(self.data, ignore_errors=True)
        command = [str(nervixd), "serve", "--data", str(self.data), "--nodes", str(nodes)]
        command += [f"--{name}-listen=127.0.0.1:0" for name in ("session", "http", "admin")]
        if postgres:
            command += ["--postgres-listen=127.0.0.1:0"]
        if nodes > 1:
            command += ["--link-listen=127.0.0.1:0", "--failure-timeout=4s"]
        with open(self.log, "wb") as messages:
            self.process = subprocess.Popen(command, stdout=messages, stderr=messages)

    def execute(self, script: str, *flags: str) -> str:
        """Runs statements with the nervix command, and returns its output."""
        command = [str(self.client), "--context", str(self.data / "context.json"), *flags, "-f", "-"]
        return subprocess.run(command, input=script, stdout=subprocess.PIPE, text=True, check=True).stdout

    def postgres_options(self) -> str:
        """Returns the connection string for the PostgreSQL port of a single server."""
        *_, user, password = (self.data / "pgpass").read_text().splitlines()[-1].split(":")
        port = self.log.read_text().partition(" postgres=127.0.0.1:")[2].split()[0]
        return f"host=127.0.0.1 port={port} user={user} password={password} sslmode=disable"

    def wait(self, what: str, done: Callable[[], object], interval: float = 0.005) -> None:
        """Calls done every interval seconds until it returns a true value."""
        deadline = time.monotonic() + TIMEOUT
        while not done():
            if self.process.poll() is not None or time.monotonic() > deadline:
                sys.exit(f"gave up waiting for {what}; see {self.log}")
            time.sleep(interval)


@contextmanager
def serve(nervixd: Path, nodes: int = 1, postgres: bool = False) -> Iterator[Server]:
    """Yields a Server that is ready, and stops it afterwards."""
    server = Server(nervixd, nodes, postgres)
    ready = "nervixd cluster ready" if nodes > 1 else "nervixd ready"
    try:
        server.wait("the server", lambda: ready in server.log.read_text())
        yield server
    finally:
        server.process.terminate()
        server.process.wait()


def measure(nervixd: Path, program: str, nodes: int, output: Path, size: int) -> tuple[float, float]:
    """Runs program on 1 or 3 nodes. Returns the wall time, and the CPU time of the owner and its connectors.

    They count from START until output has size bytes and the ingestor `reader` of the domain `auctions`
    has all rows acknowledged. In a cluster of three, the domain has one replica.
    """
    output.write_bytes(b"")
    with serve(nervixd, nodes) as server:
        server.execute(program.removesuffix("START;\n"))
        owner = server.process.pid
        if nodes > 1:
            shard = json.loads(server.execute("SHOW CLUSTER STATUS FORMAT JSON"))["shards"][0]
            name = f"/data/{shard['owner']}\0".encode()
            owner = next(pid for pid in children(owner) if name in Path(f"/proc/{pid}/cmdline").read_bytes())
        os.sync()
        used, start = cpu_seconds(owner), time.monotonic()
        server.execute("START", "--domain", "auctions")
        server.wait("the results", lambda: output.stat().st_size >= size)
        describe = "DESCRIBE INGESTOR reader"
        server.wait("the last row", lambda: "unresolved: 0" in server.execute(describe, "--domain", "auctions"))
        return time.monotonic() - start, cpu_seconds(owner) - used
