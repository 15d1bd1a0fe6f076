# SPDX-License-Identifier: Apache-2.0
"""Compares SQL views with the same work in NSPL and in DuckDB on one thread, from NDJSON to NDJSON.

Use `make bench-sql`. Nervix runs with default settings and a data directory. Each result is compared with DuckDB's.
"""

import argparse
import shutil
import statistics
import sys
import time
from pathlib import Path

import duckdb

sys.dont_write_bytecode = True
import windows  # noqa: E402

FILTER = """CREATE DOMAIN auctions;
USE auctions;
CREATE SCHEMA bid (auction I64, bidder I64, price I64);
CREATE RELAY bids SCHEMA bid UNBRANCHED;
CREATE INGESTOR reader FROM FILE '{bids}' DECODE JSON TO bids INHERIT ALL WHERE price < 400000;
CREATE EMITTER writer FROM bids TO FILE 'nervix.ndjson' ENCODE JSON;
START;
"""

TABLES = """CREATE TABLE bid (auction BIGINT, bidder BIGINT, price BIGINT) FROM FILE '{bids}' DECODE JSON;
CREATE TABLE timed (auction BIGINT, price BIGINT, "at" TIMESTAMP, WATERMARK FOR "at" AS "at" - INTERVAL '4' SECOND)
  FROM FILE '{bids}' DECODE JSON;
CREATE TABLE person (id BIGINT, name VARCHAR) FROM FILE 'people.ndjson' DECODE JSON;
"""

DUCKDB_TABLES = """
CREATE VIEW bid AS FROM read_json('{bids}', columns = {{auction: 'BIGINT', bidder: 'BIGINT', price: 'BIGINT'}});
CREATE VIEW person AS FROM read_json('{people}', columns = {{id: 'BIGINT', name: 'VARCHAR'}});
"""

# Each job has a query, the key if it is updating, and an NSPL program if there is one.
JOBS = {
    "filter": ("SELECT * FROM bid WHERE price < 400000", "", FILTER),
    "window": (
        """SELECT auction, window_start AS "start", count(*) AS bids, sum(price) AS turnover, max(price) AS highest
        FROM TUMBLE(timed, "at", INTERVAL '10' SECOND) GROUP BY ALL""",
        "",
        windows.WINDOW,
    ),
    "distinct": ("SELECT DISTINCT * FROM bid", "auction, bidder, price", windows.DEDUPLICATOR),
    "group": ("SELECT bidder, count(*) AS bids, sum(price) AS turnover FROM bid GROUP BY bidder", "bidder", ""),
    "join": ("SELECT auction, name, price FROM bid JOIN person ON bidder = id", "", ""),
}


def measure(nervixd: Path, directory: Path, command: list[str], program: str, rounds: int) -> str:
    """Runs a program without earlier state or output, and returns its median times."""
    (directory / "program").write_text(program)
    cpu, wall = [], []
    for _ in range(rounds):
        shutil.rmtree(directory / "data", ignore_errors=True)
        (directory / "nervix.ndjson").unlink(missing_ok=True)
        start = time.monotonic()
        cpu.append(windows.cpu_seconds([str(nervixd), *command, "program", "--data", "data", "--final"], directory))
        wall.append(time.monotonic() - start)
    return f"{statistics.median(cpu):.2f} / {statistics.median(wall):.2f}"


def measure_duckdb(db: duckdb.DuckDBPyConnection, query: str, output: Path, rounds: int) -> str:
    """Is measure for DuckDB, without its start."""
    cpu, wall = [], []
    for _ in range(rounds):
        used, start = time.process_time(), time.monotonic()
        db.execute(f"COPY ({query}) TO '{output}' (FORMAT JSON)")
        cpu.append(time.process_time() - used)
        wall.append(time.monotonic() - start)
    return f"{statistics.median(cpu):.2f} / {statistics.median(wall):.2f}"


def check(db: duckdb.DuckDBPyConnection, query: str, key: str, output: Path) -> None:
    """Exits unless output has the rows of the query. Of the rows with one key, only the last counts."""
    columns = {name: kind for name, kind, *_ in db.execute(f"DESCRIBE {query}").fetchall()}
    db.execute(f"CREATE OR REPLACE TABLE written AS FROM read_json('{output}', columns = {columns})")
    actual = f"FROM written QUALIFY rowid = max(rowid) OVER (PARTITION BY {key})" if key else "FROM written"
    digests = [db.execute(f"SELECT count(*), sum(hash(t)) FROM ({rows}) t").fetchall() for rows in (query, actual)]
    if digests[0] != digests[1]:
        sys.exit(f"{output} differs from DuckDB's result of {query}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nervixd", type=Path, default=Path("bin/nervixd"))
    parser.add_argument("--dir", type=Path, default=Path("bench-out/sql"))
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", nargs="+", choices=list(JOBS), default=list(JOBS))
    args = parser.parse_args()
    directory, nervixd = args.dir.resolve(), args.nervixd.resolve()
    directory.mkdir(parents=True, exist_ok=True)
    bids, people = windows.write_bids(directory, args.rows, 100), directory / "people.ndjson"
    db = duckdb.connect(config={"threads": 1})
    db.execute(f"COPY (SELECT id, 'person-' || id AS name FROM range(100000) r(id)) TO '{people}' (FORMAT JSON)")
    db.execute(DUCKDB_TABLES.format(bids=directory / bids, people=people))

    print(f"CPU / wall seconds for {args.rows:,} bids.\n\n| Job | SQL | NSPL | DuckDB |\n| --- | --- | --- | --- |")
    for name in args.only:
        query, key, nspl = JOBS[name]
        reference = windows.duckdb_query(windows.CASES[0], str(directory / bids)) if name == "window" else query
        program = TABLES.format(bids=bids) + f"CREATE VIEW result AS {query};"
        program += "CREATE EMITTER writer FROM result TO FILE 'nervix.ndjson' ENCODE JSON;"
        in_sql, in_nspl = measure(nervixd, directory, ["sql", "-f"], program, args.rounds), "-"
        check(db, reference, key, directory / "nervix.ndjson")
        if nspl:
            program = nspl.format(bids=bids, mode="", flush="", width=10**7, step=10**7)
            in_nspl = measure(nervixd, directory, ["run"], program, args.rounds)
            check(db, reference, "", directory / "nervix.ndjson")
        in_duckdb = measure_duckdb(db, reference, directory / "duckdb.ndjson", args.rounds)
        print(f"| {name} | {in_sql} | {in_nspl} | {in_duckdb} |", flush=True)


if __name__ == "__main__":
    main()
