# SPDX-License-Identifier: Apache-2.0
"""Measures the wall and CPU time of everyday jobs beside DuckDB and Flink; use `make bench-jobs`.

Nervix runs with default settings and a data directory, so its state is durable and every row is
acknowledged. The programs take turns, and each result is compared with DuckDB's.
"""

import argparse
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import duckdb

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "flink"))
sys.dont_write_bytecode = True
import flink  # noqa: E402
import jobs  # noqa: E402
import served  # noqa: E402

OUTPUT = Path("nervix.ndjson")
STDOUT = Path("stdout.ndjson")
PARQUET_OUTPUT = Path("nervix/*.parquet")


class Usage(NamedTuple):
    """Seconds of wall and CPU time, and the peak MiB of memory if it is known."""

    wall: float
    cpu: float
    memory: float = 0


def run_nervix(nervixd: Path, command: list[str], program: str, durable: bool = True) -> Usage:
    """Runs a program without earlier state or output. The times include its start."""
    Path("program").write_text(program)
    shutil.rmtree("data", ignore_errors=True)
    shutil.rmtree(PARQUET_OUTPUT.parent, ignore_errors=True)
    OUTPUT.unlink(missing_ok=True)
    os.sync()
    flags = ["--data", "data", "--final"] if durable else []
    start, peak = time.monotonic(), 0
    with open(STDOUT, "wb") as out, open("nervix.log", "wb") as log:
        process = subprocess.Popen([nervixd, *command, "program", *flags], stdout=out, stderr=log)
    # ru_maxrss would include the memory of this process at the fork.
    while found := re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text()):
        peak = int(found[1])
        time.sleep(0.01)
    _, process.returncode, used = os.wait4(process.pid, 0)
    if process.returncode != 0:
        sys.exit(f"nervixd failed:\n{Path('nervix.log').read_text()}")
    return Usage(time.monotonic() - start, used.ru_utime + used.ru_stime, peak / 1024)


def run_server(nervixd: Path, program: str, nodes: int) -> Usage:
    """Runs a program that writes as many bytes as DuckDB has."""
    return Usage(*served.measure(nervixd, program, nodes, OUTPUT, Path("duckdb.ndjson").stat().st_size))


def run_duckdb(db: duckdb.DuckDBPyConnection, query: str, output: Path) -> Usage:
    output.unlink(missing_ok=True)
    used, start = time.process_time(), time.monotonic()
    db.execute(f"COPY ({query}) TO '{output}'")
    return Usage(time.monotonic() - start, time.process_time() - used)


def digest(db: duckdb.DuckDBPyConnection, job: jobs.Job, output: Path, key: str = "") -> object:
    """Returns a hash of the rows in a file that ignores their order. Only the last row of each key counts."""
    columns = {name: kind for name, kind, *_ in db.execute(f"DESCRIBE {job.duckdb}").fetchall()}
    rows = f"FROM read_json('{output}', columns = {columns})"
    if job.output == "parquet":
        casts = ", ".join(f'"{name}"::{kind}' for name, kind in columns.items())
        rows = f"SELECT {casts} FROM '{output}'"
    if key:
        db.execute(f"CREATE OR REPLACE TABLE written AS {rows}")
        rows = f"FROM written QUALIFY rowid = max(rowid) OVER (PARTITION BY {key})"
    return db.execute(f"SELECT count(*), sum(hash(t)) FROM ({rows}) t").fetchall()


def measure(db: duckdb.DuckDBPyConnection, job: jobs.Job, args: argparse.Namespace) -> dict[str, Usage]:
    """Returns the medians of "DuckDB" and of each form of the job in Nervix."""
    ours, theirs = PARQUET_OUTPUT if job.output == "parquet" else OUTPUT, Path(f"duckdb.{job.output}")
    forms: dict[str, Callable[[], Usage]] = {"DuckDB": partial(run_duckdb, db, job.duckdb, theirs)}
    if job.nspl:
        forms["NSPL"] = partial(run_nervix, args.nervixd, ["run"], job.nspl)
    if job.served:
        forms["server"] = partial(run_server, args.nervixd, job.nspl, args.nodes)
    if job.sql:
        forms["SQL"] = partial(run_nervix, args.nervixd, ["sql", "-f"], jobs.view(job.sql))
    runs: dict[str, list[Usage]] = {form: [] for form in forms if form in ("DuckDB", *args.forms)}
    expected = None
    for turn in range(args.rounds):
        for form, usages in runs.items():
            usages.append(forms[form]())
            if turn == 0 and form == "DuckDB":
                expected = digest(db, job, theirs)
            elif turn == 0 and digest(db, job, ours, job.key if form == "SQL" else "") != expected:
                sys.exit(f"{form}: {ours.resolve()} differs from DuckDB's result")
    return {form: Usage(*(statistics.median(values) for values in zip(*usages))) for form, usages in runs.items()}


def compare(peer: Usage, ours: Usage) -> str:
    return f"{peer.wall:.2f} / {peer.cpu:.2f} | {peer.wall / ours.wall:.2f} / {peer.cpu / ours.cpu:.2f}"


def main() -> None:
    forms = ["NSPL", "server", "SQL"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nervixd", type=Path, default=Path("bin/nervixd"))
    parser.add_argument("--dir", type=Path, default=Path("bench-out/jobs"))
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=3, help="runs of each job")
    parser.add_argument("--only", nargs="+", choices=list(jobs.JOBS), default=list(jobs.JOBS))
    parser.add_argument("--forms", nargs="+", choices=forms, default=forms)
    parser.add_argument("--nodes", type=int, choices=[1, 3], default=1, help="of the server")
    flink.add_arguments(parser)
    args = parser.parse_args()
    directory = args.dir.resolve() / str(args.rows)
    args.nervixd, args.flink = args.nervixd.resolve(), args.flink and args.flink.resolve()
    directory.mkdir(parents=True, exist_ok=True)
    os.chdir(directory)
    jobs.write_inputs(args.rows)
    db = duckdb.connect()
    db.execute("SET TimeZone = 'UTC'")
    db.execute(jobs.DUCKDB_TABLES)

    chosen = {name: jobs.JOBS[name] for name in args.only}
    in_flink: dict[str, flink.Times] = {}
    if args.flink:
        scripts = {name: f"{jobs.FLINK_TABLES}{job.flink};\n" for name, job in chosen.items() if job.flink}
        inputs = ["bids.ndjson", "people.ndjson"]
        in_flink = flink.measure(args.flink, directory, inputs, scripts, args.warm_up, args.rounds, parallelism=2)

    print(f"Wall / CPU seconds for {args.rows:,} bids. A rate is the peer's time divided by that of Nervix.\n")
    print("| Job | Nervix | Cores | MiB | DuckDB | Rate | Flink | Rate |\n" + "| --- " * 8 + "|")
    for name, job in chosen.items():
        usages = measure(db, job, args)
        in_duckdb = usages.pop("DuckDB")
        if name in in_flink and job.flink.startswith("{to_file}"):
            if digest(db, job, flink.output(directory, name)) != digest(db, job, Path("duckdb.ndjson")):
                sys.exit(f"{name}: the result of Flink differs from DuckDB's")
        for form, ours in usages.items():
            cells = [f"{name}, {form}", f"{ours.wall:.2f} / {ours.cpu:.2f}", f"{ours.cpu / ours.wall:.1f}"]
            cells += [f"{ours.memory:.0f}" if ours.memory else "-", compare(in_duckdb, ours)]
            cells.append(compare(Usage(*in_flink[name]), ours) if name in in_flink else "- | -")
            print("|", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
