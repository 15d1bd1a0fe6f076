# SPDX-License-Identifier: Apache-2.0
"""Runs the 23 Nexmark queries as SQL, checks them against DuckDB, and prints their times.

Use `make bench-nexmark`. docs/reference/operations/nexmark.md describes the method.
"""

import argparse
import re
import resource
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

import duckdb

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "flink"))
sys.dont_write_bytecode = True
import flink  # noqa: E402

FILES = {"person": "people.ndjson", "auction": "auctions.ndjson", "bid": "bids.ndjson", "side": "side/labels.ndjson"}

# Flink's file connector cannot write updates, so neither system has a sink while these are measured.
UPDATING = {"q4", "q6", "q9", "q15", "q16", "q17", "q18", "q19"}
# Flink drops the last processing-time window when its input ends.
UNCHECKED_IN_FLINK = UPDATING | {"q12"}
# Flink has no bounded OVER frame for updating rows.
MISSING_IN_FLINK = {"q6"}


def read_queries(name: str) -> tuple[str, dict[str, str]]:
    """Returns the text before the first query of an SQL file, and the queries by name."""
    shared, *parts = re.split(r"^-- (q\d+)\n", (HERE / name).read_text(), flags=re.MULTILINE)
    return shared, dict(zip(parts[::2], parts[1::2]))


def generate(directory: Path, events: int, rate: int, seed: int) -> duckdb.DuckDBPyConnection:
    """Writes the input files, and returns a database with the same rows."""
    db = duckdb.connect()
    db.execute(f"SET VARIABLE events = {events}; SET VARIABLE rate = {rate}; SET VARIABLE seed = {seed}")
    db.execute((HERE / "generate.sql").read_text())
    (directory / "side").mkdir(parents=True, exist_ok=True)
    for table, name in FILES.items():
        db.execute(f"COPY {table} TO '{directory / name}' (FORMAT JSON, TIMESTAMPFORMAT '%Y-%m-%dT%H:%M:%S.%gZ')")
    return db


def run(nervixd: Path, directory: Path, *arguments: str) -> tuple[float, float]:
    """Runs nervixd without earlier state or output, and returns its CPU and wall time in seconds.

    Its standard output goes to the file stdout.ndjson.
    """
    for name in ("data", "out"):
        shutil.rmtree(directory / name, ignore_errors=True)
    command = [str(nervixd), *arguments, "--data", "data", "--final", "--strict"]
    before, start = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    with open(directory / "stdout.ndjson", "wb") as stdout:
        done = subprocess.run(command, cwd=directory, stdout=stdout, stderr=subprocess.PIPE, text=True, check=False)
    after, end = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    if done.returncode != 0:
        sys.exit(f"{arguments[-1]} failed:\n{done.stderr}")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, end - start


def measure(rounds: int, nervixd: Path, directory: Path, *arguments: str) -> tuple[float, float]:
    """Returns the medians of several calls of run."""
    cpu, wall = zip(*(run(nervixd, directory, *arguments) for _ in range(rounds)))
    return statistics.median(cpu), statistics.median(wall)


def sql_program(query: str, bare: bool = False) -> str:
    """Returns a query of nervix.sql with its tables. Unless it is bare, it becomes a view with its sink."""
    shared, queries = read_queries("nervix.sql")
    if query != "q13":  # no other query needs the hash map, which is loaded at the start
        shared = shared[: shared.index("CREATE RESOURCE")]
    if bare:
        return shared + queries[query]
    target = "'out/q10' PARTITION BY (dt, hm)" if query == "q10" else f"'out/{query}.ndjson'"
    sink = "" if query in UPDATING else f"CREATE EMITTER writer FROM result TO FILE {target} ENCODE JSON;"
    return f"{shared}CREATE VIEW result AS {queries[query]}{sink}"


def measure_sql(rounds: int, nervixd: Path, directory: Path, query: str) -> tuple[float, float, Path]:
    """Is measure for a query of nervix.sql. It also returns a glob for the files with the final rows."""
    output = "out/q10/*/*/part-*" if query == "q10" else f"out/{query}.ndjson"
    program = directory / f"{query}.sql"
    if query in UPDATING:
        program.write_text(sql_program(query, bare=True))
        run(nervixd, directory, "sql", "-f", program.name)
        output = (directory / "stdout.ndjson").replace(directory / "final.ndjson").name
    program.write_text(sql_program(query))
    return *measure(rounds, nervixd, directory, "sql", "-f", program.name), directory / output


def check(db: duckdb.DuckDBPyConnection, query: str, sql: str, output: Path) -> int:
    """Exits unless the files that match output have exactly the rows of sql. Returns their number."""
    db.execute(f"CREATE OR REPLACE TEMP TABLE expected AS {sql}")
    columns = {name: kind for name, kind, *_ in db.execute("DESCRIBE expected").fetchall()}
    actual = f"FROM read_json('{output}', format = 'newline_delimited', columns = {columns})"
    if query == "q12":
        # Adds up each bidder's windows. A misaligned or repeated window is left out, which fails the check.
        columns |= {"start_time": "TIMESTAMP", "end_time": "TIMESTAMP"}
        actual = f"""SELECT bidder, sum(bid_count) FROM (FROM read_json('{output}', columns = {columns})
            WHERE epoch_us(start_time) % 10000000 = 0 AND end_time = start_time + INTERVAL 10 SECONDS
            QUALIFY count(*) OVER (PARTITION BY bidder, start_time) = 1) GROUP BY bidder"""
    db.execute(f"CREATE OR REPLACE TEMP TABLE actual AS {actual}")
    for problem, a, b in (("lacks", "expected", "actual"), ("has the unexpected", "actual", "expected")):
        if rows := db.execute(f"SELECT t::VARCHAR FROM (FROM {a} EXCEPT ALL FROM {b}) t LIMIT 1").fetchall():
            sys.exit(f"{query}: {output} {problem} row {rows[0][0]}")
    count = int(db.execute("SELECT count(*) FROM expected").fetchall()[0][0])
    if count == 0:
        sys.exit(f"{query} has no results to check; raise --events")
    return count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nervixd", type=Path, default=Path("bin/nervixd"))
    parser.add_argument("--dir", type=Path, default=Path("bench-out/nexmark"))
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--rate", type=int, default=10_000, help="events per second of event time")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3, help="runs of each query")
    parser.add_argument("--only", help="comma-separated queries, such as q3,q8")
    flink.add_arguments(parser)
    args = parser.parse_args()
    directory, nervixd = args.dir.resolve(), args.nervixd.resolve()
    _, ours = read_queries("nervix.sql")
    expected = ours | read_queries("duckdb.sql")[1]
    queries = args.only.split(",") if args.only else list(expected)
    if unknown := [q for q in queries if q not in expected]:
        parser.error(f"unknown query {unknown[0]}; choose from {','.join(expected)}")
    db = generate(directory, args.events, args.rate, args.seed)

    theirs: dict[str, float] = {}
    if args.flink:
        shared, sql = read_queries("flink.sql")
        inputs = [FILES[table] for table in ("person", "auction", "bid")]
        sql = {q: ("{to_nothing} " if q in UPDATING else "{to_file} ") + text for q, text in ours.items()} | sql
        jobs = {q: shared + sql[q] for q in queries if q not in MISSING_IN_FLINK}
        in_flink = flink.measure(args.flink, directory, inputs, jobs, args.warm_up, args.rounds)
        theirs = {q: times.cpu for q, times in in_flink.items()}

    print(f"Seconds for {args.events:,} events. Rate is Flink's CPU time divided by that of Nervix.\n")
    print("| Query | Results | Wall | CPU | CPU in NSPL | CPU of Flink | Rate |\n" + "| --- " * 7 + "|")
    rates = []
    for query in queries:
        cpu, wall, output = measure_sql(args.rounds, nervixd, directory, query)
        results = check(db, query, expected[query], output)
        nspl, comparison = "-", "- | -"
        program = HERE / "queries" / f"{query}.nspl"
        if program.exists():
            nspl = f"{measure(args.rounds, nervixd, directory, 'run', str(program))[0]:.2f}"
            check(db, query, expected[query], output)
        if query in theirs:
            if query not in UNCHECKED_IN_FLINK:
                check(db, query, expected[query], flink.output(directory, query))
            rates.append(theirs[query] / cpu)
            comparison = f"{theirs[query]:.2f} | {rates[-1]:.1f}x"
        print(f"| {query} | {results:,} | {wall:.2f} | {cpu:.2f} | {nspl} | {comparison} |", flush=True)
    if rates and min(rates) > 0:
        print(f"\nThe geometric mean of the rates is {statistics.geometric_mean(rates):.1f}x.")


if __name__ == "__main__":
    main()
