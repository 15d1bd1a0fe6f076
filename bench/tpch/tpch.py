# SPDX-License-Identifier: Apache-2.0
"""Measures queries over Parquet beside DuckDB, and checks their results; use `make bench-tpch`.

The part `once` computes each query from its files. The part `views` keeps each TPC-H query as a view in a
server, and changes its largest table. docs/reference/operations/benchmarks.md describes the method. Linux only.
"""

import argparse
import os
import re
import shutil
import statistics
import sys
import time
from pathlib import Path

import duckdb
import psycopg
from duckdb import DuckDBPyConnection as Database
from psycopg import Connection

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "jobs"))
sys.dont_write_bytecode = True
import served  # noqa: E402
from measure import STDOUT, Usage, compare, run_duckdb, run_nervix  # noqa: E402

TPCH_TABLES = ["lineitem", "orders", "partsupp", "part", "customer", "supplier", "nation", "region"]  # largest first
EVENTS = """SELECT 'key-' || hash(i) % ({rows} // 10) AS k, (hash(i + 1) % 100000)::BIGINT AS person, i % 1000 AS v
    FROM range({rows}) t(i)"""
OTHER_TABLES = {
    "events": EVENTS.format(rows=2_000_000),
    "more_events": EVENTS.format(rows=10_000_000),
    "people": "SELECT i AS id, 'person ' || i AS name FROM range(100000) t(i)",
}
OTHER_QUERIES = {
    "group": "SELECT k, count(*) AS n, sum(v) AS total FROM events GROUP BY k",
    "large-group": "SELECT k, count(*) AS n, sum(v) AS total FROM more_events GROUP BY k",
    "distinct": "SELECT DISTINCT k FROM events",
    "join": "SELECT k, v, name FROM events JOIN people ON person = id",
}

# Each batch inserts so many rows, and deletes as many.
BATCH_INSERTS = 500
# A server returns at most so many rows.
ROW_LIMIT = 10_000
ROWS = Path("rows.csv")


def tables_of(query: str) -> list[str]:
    return [table for table in [*TPCH_TABLES, *OTHER_TABLES] if re.search(rf"\b{table}\b", query)]


def columns_of(db: Database, query: str) -> dict[str, str]:
    return {name: kind for name, kind, *_ in db.execute(f"DESCRIBE {query}").fetchall()}


def column_list(db: Database, path: str) -> str:
    return ", ".join(f"{name} {kind}" for name, kind in columns_of(db, f"FROM '{path}'").items())


def create_table(db: Database, name: str) -> str:
    """Returns the statement with which Nervix reads the Parquet file of that name."""
    path = f"{name}.parquet"
    return f"CREATE TABLE {name} ({column_list(db, path)}) FROM FILE '{path}' DECODE PARQUET;\n"


def check(db: Database, query: str, limit: int = sys.maxsize) -> None:
    """Exits unless STDOUT has the rows of a query, or limit of them. Floats need nine equal digits."""
    columns = columns_of(db, query)
    values = ", ".join(f"printf('%.9g', {name})" if kind == "DOUBLE" else name for name, kind in columns.items())
    db.execute(f"""CREATE OR REPLACE TABLE expected AS SELECT {values} FROM ({query});
        CREATE OR REPLACE TABLE actual AS SELECT {values} FROM read_json('{STDOUT}', columns = {columns})""")
    wrong = db.execute("FROM actual EXCEPT ALL FROM expected LIMIT 1").fetchall()
    count, wanted = len(db.table("actual")), min(len(db.table("expected")), limit)
    if wrong or count != wanted:
        sys.exit(f"{STDOUT.resolve()} has {count} of {wanted} rows, and the unexpected {wrong}")


def median(usages: list[Usage]) -> Usage:
    return Usage(*(statistics.median(values) for values in zip(*usages)))


def measure_once(nervixd: Path, query: str, rounds: int, durable: bool) -> tuple[Usage, Usage]:
    """Returns the usage of Nervix and of DuckDB, from Parquet files to NDJSON."""
    db = connect()
    program = ""
    for table in tables_of(query):
        if not Path(f"{table}.parquet").exists():
            db.execute(f"COPY ({OTHER_TABLES[table]}) TO '{table}.parquet'")
        db.execute(f"CREATE VIEW {table} AS FROM '{table}.parquet'")
        program += create_table(db, table)
    ours, theirs = [], []
    for _ in range(rounds):
        theirs.append(run_duckdb(db, query, Path("duckdb.ndjson")))
        ours.append(run_nervix(nervixd, ["sql", "-f"], program + query, durable))
    check(db, query)
    return median(ours), median(theirs)


def copy_rows(conn: Connection, table: str, path: Path) -> None:
    with conn.cursor().copy(f"COPY {table} FROM STDIN (FORMAT csv)") as copy, open(path, "rb") as file:
        shutil.copyfileobj(file, copy)


class ChangingTable:
    """A table that both systems have. Half of a sample of its rows is present, and the other half is absent."""

    def __init__(self, db: Database, conn: Connection, name: str, batches: int) -> None:
        self.db, self.conn, self.name = db, conn, name
        db.execute(f"""CREATE TABLE {name} AS SELECT * EXCLUDE (file_row_number), file_row_number AS row_id
            FROM read_parquet('{name}.parquet', file_row_number = true)""")
        sample_rows = 2 * batches * BATCH_INSERTS
        if len(db.table(name)) < 2 * sample_rows:  # no query changes such a small table
            sample_rows = 0
        db.execute(f"CREATE TABLE {name}_sample AS FROM {name} ORDER BY hash(row_id) LIMIT {sample_rows}")
        keys = [key for key, in db.execute(f"SELECT row_id FROM {name}_sample").fetchall()]
        parts = [keys[i : i + BATCH_INSERTS] for i in range(0, sample_rows, BATCH_INSERTS)]
        self.present, self.absent = parts[:batches], parts[batches:]
        db.execute(f"DELETE FROM {name} WHERE row_id IN (SELECT unnest(?))", [keys[sample_rows // 2 :]])

        conn.execute(f"CREATE TABLE {name} ({column_list(db, f'{name}.parquet')}, row_id BIGINT PRIMARY KEY)")
        db.execute(f"COPY {name} TO '{ROWS}' (HEADER false)")
        copy_rows(conn, name, ROWS)

    def change(self) -> float:
        """Replaces some present rows with absent ones. Returns the seconds that this takes in Nervix."""
        if not self.present:
            sys.exit(f"{self.name} is too small; lower --batches")
        deleted, inserted = self.present.pop(0), self.absent.pop(0)
        self.present.append(inserted)
        self.absent.append(deleted)
        rows = f"FROM {self.name}_sample WHERE row_id IN {tuple(inserted)}"
        self.db.execute(f"""COPY ({rows}) TO '{ROWS}' (HEADER false); INSERT INTO {self.name} {rows};
            DELETE FROM {self.name} WHERE row_id IN (SELECT unnest({deleted}))""")
        start = time.monotonic()
        with self.conn.transaction():
            self.conn.execute(f"DELETE FROM {self.name} WHERE row_id = ANY(%s::bigint[])", [deleted])
            copy_rows(self.conn, self.name, ROWS)
        return time.monotonic() - start


def running_seconds(pid: int) -> float:
    """Returns the CPU time of a process and its running children, more precisely than their clock ticks."""
    return sum(time.clock_gettime(~process << 3 | 2) for process in [pid, *served.children(pid)])  # clock_getcpuclockid


def measure_view(server: served.Server, table: ChangingTable, query: str, batches: int) -> tuple[float, list[Usage]]:
    """Returns the seconds until a view is loaded, and the usage of each batch of changes."""

    def is_idle() -> bool:
        before = running_seconds(server.process.pid)
        time.sleep(0.5)
        return running_seconds(server.process.pid) - before < 0.025

    start = time.monotonic()
    table.conn.execute(f"CREATE VIEW result AS SELECT * FROM ({query})")
    table.conn.execute("SELECT * FROM result LIMIT 1")
    loaded = time.monotonic() - start
    server.wait("an idle server", is_idle)

    # The CPU time runs from batch to batch, so that it includes the work that follows a commit.
    usages = []
    used = running_seconds(server.process.pid)
    for _ in range(batches):
        delay = table.change()
        before, used = used, running_seconds(server.process.pid)
        usages.append(Usage(delay, used - before))
    STDOUT.write_text(server.execute(f"SELECT * FROM result LIMIT {ROW_LIMIT}", "--domain", "tpch"))
    check(table.db, query, ROW_LIMIT)
    table.conn.execute("DROP VIEW result")
    return loaded, usages


def connect() -> Database:
    return duckdb.connect(config={"threads": 2}).execute("SET enable_progress_bar = false")


def report_once(nervixd: Path, queries: dict[str, str], rounds: int, durable: bool) -> None:
    print("| Query | Nervix, s | MiB | DuckDB, s | Rate |\n" + "| --- " * 5 + "|")
    rates = []
    for name, query in queries.items():
        ours, theirs = measure_once(nervixd, query, rounds, durable)
        print(f"| {name} | {ours.wall:.2f} / {ours.cpu:.2f} | {ours.memory:.0f} | {compare(theirs, ours)} |", flush=True)
        if name not in OTHER_QUERIES:
            rates.append((theirs.wall / ours.wall, theirs.cpu / ours.cpu))
    report_mean(rates)


def report_views(nervixd: Path, queries: dict[str, str], rounds: int, batches: int) -> None:
    print("| View | Load, s | First batch, ms | Mean batch, ms | DuckDB, ms | Rate |\n" + "| --- " * 6 + "|")
    rates = []
    db = connect()
    with served.serve(nervixd, postgres=True) as server:
        server.execute("CREATE DATABASE tpch")
        conn = psycopg.connect(server.postgres_options(), dbname="tpch", autocommit=True)
        views = {name: query for name, query in queries.items() if name not in OTHER_QUERIES}
        tables = {name: ChangingTable(db, conn, name, batches) for name in tables_of(" ".join(views.values()))}
        for name, query in views.items():
            loaded, usages = measure_view(server, tables[tables_of(query)[0]], query, batches)
            ours = Usage(*(statistics.mean(values) for values in zip(*usages)))
            theirs = median([run_duckdb(db, query, Path("duckdb.ndjson")) for _ in range(rounds)])
            rates.append((theirs.wall / ours.wall, theirs.cpu / ours.cpu))
            times = " | ".join(f"{1000 * u.wall:.0f} / {1000 * u.cpu:.0f}" for u in (usages[0], ours, theirs))
            print(f"| {name} | {loaded:.1f} | {times} | {rates[-1][0]:.1f} / {rates[-1][1]:.1f} |", flush=True)
    report_mean(rates)


def report_mean(rates: list[tuple[float, float]]) -> None:
    if rates:
        wall, cpu = map(statistics.geometric_mean, zip(*rates))
        print(f"\nThe geometric mean of TPC-H is {wall:.3f} / {cpu:.3f}.\n")


def main() -> None:
    names = [*OTHER_QUERIES, *(f"q{number}" for number in range(1, 23))]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="the output of tpch_data.py")
    parser.add_argument("--nervixd", type=Path, default=Path("bin/nervixd"))
    parser.add_argument("--parts", nargs="+", choices=["once", "views"], default=["once", "views"])
    parser.add_argument("--only", nargs="+", choices=names, default=names)
    parser.add_argument("--rounds", type=int, default=3, help="runs of each query")
    parser.add_argument("--durable", action="store_true", help="run each query with --data, which makes it a view")
    parser.add_argument("--batches", type=int, default=20, help="batches of changes for each view")
    args = parser.parse_args()
    nervixd = args.nervixd.resolve()
    os.chdir(args.directory)
    queries = {name: OTHER_QUERIES.get(name) or Path(f"{name}.sql").read_text() for name in args.only}
    if "q18" in queries:  # the two systems would name this column differently
        queries["q18"] = queries["q18"].replace("sum(l_quantity)", "sum(l_quantity) AS quantity", 1)

    print("Each pair is wall / CPU time. A rate is DuckDB's time divided by that of Nervix.\n")
    if "once" in args.parts:
        report_once(nervixd, queries, args.rounds, args.durable)
    if "views" in args.parts:
        report_views(nervixd, queries, args.rounds, args.batches)


if __name__ == "__main__":
    main()
