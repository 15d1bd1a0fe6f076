# SPDX-License-Identifier: Apache-2.0
"""Measures the time from standard input through a durable deduplicator to standard output.

Usage: latency.py NERVIXD... Each program runs with default settings, at 100 and at 100,000 rows per second.
"""

import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import IO

PROGRAM = """CREATE DOMAIN d; USE d;
CREATE SCHEMA s (n I64);
CREATE RELAY a SCHEMA s UNBRANCHED;
CREATE RELAY b SCHEMA s UNBRANCHED;
CREATE INGESTOR reader FROM STDIN DECODE JSON TO a;
CREATE DEDUPLICATOR d FROM a DEDUPLICATE ON input.n MAX TIME 1h TO b;
CREATE EMITTER writer FROM b TO STDOUT ENCODE JSON;
START;
"""
SECONDS = 5


def send(pipe: IO[bytes], rate: int, start: float) -> None:
    """Writes each row within about a millisecond of the time at which it is due."""
    sent = 0
    while sent < rate * SECONDS:
        time.sleep(0.001)
        due = int((time.monotonic() - start) * rate) + 1
        pipe.write(b"".join(b'{"n":%d}\n' % n for n in range(sent, due)))
        pipe.flush()
        sent = due
    pipe.close()


def measure(nervixd: Path, rate: int, directory: Path) -> list[float]:
    """Returns the sorted latencies in milliseconds."""
    (directory / "p.nspl").write_text(PROGRAM)
    command, pipe = [str(nervixd), "run", "p.nspl", "--data", "data"], subprocess.PIPE
    with subprocess.Popen(command, cwd=directory, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL) as process:
        assert process.stdin and process.stdout
        process.stdin.write(b'{"n":-1}\n')
        process.stdin.flush()
        process.stdout.readline()
        start = time.monotonic()
        sender = threading.Thread(target=send, args=(process.stdin, rate, start))
        sender.start()
        arrivals = [time.monotonic() for _ in process.stdout]
        sender.join()
    if len(arrivals) < rate * SECONDS:
        sys.exit(f"{nervixd} wrote only {len(arrivals)} rows")
    return sorted(1000 * (at - start - n / rate) for n, at in enumerate(arrivals))


def main() -> None:
    for rate in (100, 100_000):
        for nervixd in sys.argv[1:]:
            with tempfile.TemporaryDirectory() as directory:
                ms = measure(Path(nervixd).resolve(), rate, Path(directory))
            print(f"{nervixd}, {rate:,} rows/s: median {ms[len(ms) // 2]:.1f} ms, p99 {ms[len(ms) * 99 // 100]:.1f} ms")


if __name__ == "__main__":
    main()
