# SPDX-License-Identifier: Apache-2.0
"""Measures the server that owns a domain, alone or in a local cluster. Linux only."""

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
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


def measure(nervixd: Path, program: str, nodes: int, output: Path, size: int) -> tuple[float, float]:
    """Runs program on 1 or 3 nodes. Returns the wall time, and the CPU time of the owner and its connectors.

    They count from START until output has size bytes and the ingestor `reader` of the domain `auctions`
    has all rows acknowledged. In a cluster of three, the domain has one replica.
    """
    directory = Path.cwd()
    data, log = directory / "data", directory / "server.log"
    shutil.rmtree(data, ignore_errors=True)
    output.write_bytes(b"")

    def nervix(script: str, *flags: str) -> str:
        command = [str(nervixd.with_name("nervix")), "--context", str(data / "context.json"), *flags, "-f", "-"]
        return subprocess.run(command, input=script, stdout=subprocess.PIPE, text=True, check=True).stdout

    def wait(what: str, done: Callable[[], object]) -> None:
        deadline = time.monotonic() + TIMEOUT
        while not done():
            if server.poll() is not None or time.monotonic() > deadline:
                sys.exit(f"gave up waiting for {what}; see {log}")
            time.sleep(0.005)

    command = [str(nervixd), "serve", "--data", str(data), "--nodes", str(nodes)]
    command += [f"--{name}-listen=127.0.0.1:0" for name in ("session", "http", "admin")]
    if nodes > 1:
        command += ["--link-listen=127.0.0.1:0", "--failure-timeout=4s"]
    with open(log, "wb") as messages:
        server = subprocess.Popen(command, cwd=directory, stdout=messages, stderr=messages)
        try:
            wait("the server", lambda: ("nervixd cluster ready" if nodes > 1 else "nervixd ready") in log.read_text())
            nervix(program.removesuffix("START;\n"))
            owner = server.pid
            if nodes > 1:
                shard = json.loads(nervix("SHOW CLUSTER STATUS FORMAT JSON"))["shards"][0]
                name = f"/data/{shard['owner']}\0".encode()
                owner = next(pid for pid in children(server.pid) if name in Path(f"/proc/{pid}/cmdline").read_bytes())
            os.sync()
            used, start = cpu_seconds(owner), time.monotonic()
            nervix("START", "--domain", "auctions")
            wait("the results", lambda: output.stat().st_size >= size)
            wait("the last row", lambda: "unresolved: 0" in nervix("DESCRIBE INGESTOR reader", "--domain", "auctions"))
            return time.monotonic() - start, cpu_seconds(owner) - used
        finally:
            server.terminate()
            server.wait()
