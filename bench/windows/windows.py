# SPDX-License-Identifier: Apache-2.0
"""Compares the CPU time of windows and deduplication with DuckDB on one thread, from NDJSON to NDJSON.

Use `make bench-windows`. The input is auction bids with 1,000 keys, up to 3 s out of order; every tenth
repeats an earlier one. Nervix runs with a data directory, so its state is durable and every row is
acknowledged. Each result is compared with DuckDB's.
"""

import argparse
import resource
import shutil
import statistics
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import duckdb

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "flink"))
sys.dont_write_bytecode = True
import flink  # noqa: E402
import served  # noqa: E402


@dataclass(frozen=True)
class Case:
    """A window, or deduplication if width is 0. Times are in microseconds; spacing is that between bids."""

    name: str
    width: int = 0
    step: int = 0
    spacing: int = 100
    duckdb_only: bool = False


CASES = [
    Case("tumbling", 10**7, 10**7),
    Case("sliding", 10**7, 2 * 10**6),
    Case("deduplication"),
    # The bids of these span two days at the default number of rows.
    Case("tumbling-1m", 6 * 10**7, 6 * 10**7, 57_600, duckdb_only=True),
    Case("sliding-24h", 864 * 10**8, 6 * 10**7, 57_600, duckdb_only=True),
]

WINDOW = """
CREATE DOMAIN auctions;
USE auctions;
CREATE SCHEMA bid (auction I64, price I64, at DATETIME);
CREATE SCHEMA total (auction I64, start DATETIME, bids I64, turnover I64, highest I64);
CREATE SCHEMA auction_key (auction I64);
CREATE BRANCH by_auction SCHEMA auction_key TTL 48h;
CREATE RELAY bids SCHEMA bid BRANCHED BY by_auction;
CREATE RELAY totals SCHEMA total BRANCHED BY by_auction;
CREATE INGESTOR reader FROM FILE '{bids}' {mode} DECODE JSON TIMESTAMP AT at TO bids {flush};
CREATE WINDOW PROCESSOR w FROM bids WIDTH {width}us DURATION STEP {step}us DURATION ALIGNED ALLOWED LATENESS 4s
  TO totals SET auction = branch.auction, start = window_start(), bids = COUNT(*), turnover = SUM(price), highest = MAX(price);
CREATE EMITTER writer FROM totals TO FILE 'nervix.ndjson' ENCODE JSON;
START;
"""

DEDUPLICATOR = """
CREATE DOMAIN auctions;
USE auctions;
CREATE SCHEMA bid (auction I64, bidder I64, price I64);
CREATE RELAY bids SCHEMA bid UNBRANCHED;
CREATE RELAY unique_bids SCHEMA bid UNBRANCHED;
CREATE INGESTOR reader FROM FILE '{bids}' {mode} DECODE JSON TO bids {flush};
CREATE DEDUPLICATOR d FROM bids DEDUPLICATE ON input.auction, input.bidder, input.price MAX TIME 1h TO unique_bids;
CREATE EMITTER writer FROM unique_bids TO FILE 'nervix.ndjson' ENCODE JSON;
START;
"""

# The clauses of the ingestor. Larger batches have several rows per key, which share one update of the state.
INGESTORS = {
    "default": {"mode": "", "flush": ""},
    "batched": {"mode": "MODE ACK PARALLEL MAX 100000", "flush": "FLUSH EACH 50ms MAX BATCH SIZE 1MiB"},
}

# DuckDB aggregates each step first. Short windows repeat each pane; long ones use a window function.
PANES = """SELECT auction, epoch_us("at") // {step} AS pane, count(*) AS n, sum(price) AS total, max(price) AS top
  FROM read_json('{bids}', columns = {{auction: 'BIGINT', price: 'BIGINT', "at": 'TIMESTAMP'}}) GROUP BY ALL"""
SHORT = """WITH panes AS ({panes})
  SELECT auction, make_timestamp((pane - k) * {step}) AS start, sum(n) AS bids, sum(total) AS turnover, max(top) AS highest
  FROM panes, range({count}) AS r(k) GROUP BY ALL"""
LONG = """WITH panes AS MATERIALIZED ({panes}),
  grid AS (SELECT auction, unnest(range(min(pane) - {count} + 1, max(pane) + 1)) AS pane FROM panes GROUP BY auction)
  SELECT auction, make_timestamp(pane * {step}) AS start, sum(n) OVER w AS bids, sum(total) OVER w AS turnover,
    max(top) OVER w AS highest FROM grid LEFT JOIN panes USING (auction, pane)
  WINDOW w AS (PARTITION BY auction ORDER BY pane ROWS BETWEEN CURRENT ROW AND {count} - 1 FOLLOWING)
  QUALIFY bids IS NOT NULL"""
DISTINCT = """SELECT DISTINCT *
  FROM read_json('{bids}', columns = {{auction: 'BIGINT', bidder: 'BIGINT', price: 'BIGINT'}})"""

FLINK_SOURCE = "WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '{{input}}/{bids}');\n{{to_file}} "
FLINK_WINDOW = f"""CREATE TABLE bid (auction BIGINT, price BIGINT, `at` TIMESTAMP_LTZ(3),
  WATERMARK FOR `at` AS `at` - INTERVAL '4' SECOND) {FLINK_SOURCE}
  SELECT auction, window_start AS `start`, COUNT(*) AS bids, SUM(price) AS turnover, MAX(price) AS highest
  FROM TABLE({{windows}}) GROUP BY auction, window_start, window_end;
"""
FLINK_DISTINCT = f"""CREATE TABLE bid (auction BIGINT, bidder BIGINT, price BIGINT, arrived AS PROCTIME()) {FLINK_SOURCE}
  SELECT auction, bidder, price
  FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction, bidder, price ORDER BY arrived) AS n FROM bid) WHERE n = 1;
"""


def write_bids(directory: Path, rows: int, spacing: int) -> str:
    """Returns the name of an input file, which it writes unless it exists."""
    name = f"input-{rows}-{spacing}.ndjson"
    if not (directory / name).exists():
        duckdb.execute(f"""COPY (SELECT hash(i, 1) % 1000 AS auction, hash(i, 2) % 100000 AS bidder,
            hash(i, 3) % 1000000 AS price, 'channel-' || hash(i, 4) % 10 AS channel,
            strftime(make_timestamp(1700000000000000 + i * {spacing} - (hash(i, 5) % 3000000)::BIGINT),
              '%Y-%m-%dT%H:%M:%S.%fZ') AS "at"
            FROM (SELECT if(n % 10 = 9, n - 9, n) AS i FROM range({rows}) AS r(n)))
            TO '{directory / name}' (FORMAT JSON, USE_TMP_FILE true)""")
    return name


def duckdb_query(case: Case, bids: str) -> str:
    if not case.width:
        return DISTINCT.format(bids=bids)
    count = case.width // case.step
    panes = PANES.format(bids=bids, step=case.step)
    return (SHORT if count < 100 else LONG).format(panes=panes, step=case.step, count=count)


def flink_job(case: Case, bids: str) -> str:
    if not case.width:
        return FLINK_DISTINCT.format(bids=bids)
    step, width = (f"INTERVAL '{micros // 10**6}' SECOND" for micros in (case.step, case.width))
    source = "TABLE bid, DESCRIPTOR(`at`)"
    windows = f"TUMBLE({source}, {width})" if step == width else f"HOP({source}, {step}, {width})"
    return FLINK_WINDOW.format(bids=bids, windows=windows)


def cpu_seconds(command: list[str], directory: Path) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{command[0]} failed:\n{done.stderr}")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def digest(case: Case, output: Path, where: str = "true") -> tuple[int, int]:
    """Returns the number of results in output that satisfy where, and a hash that ignores their order."""
    columns = dict.fromkeys(["auction", "bidder", "price"], "BIGINT")
    if case.width:
        columns = {"auction": "BIGINT", "start": "TIMESTAMP", "bids": "BIGINT", "turnover": "BIGINT", "highest": "BIGINT"}
    query = f"SELECT count(*), sum(hash(t)) FROM read_json('{output}', columns = {columns}) t WHERE {where}"
    count, checksum = duckdb.execute(query).fetchall()[0]
    return count, checksum


def verify(case: Case, output: Path, expected: tuple[int, int]) -> None:
    if (actual := digest(case, output)) != expected:
        sys.exit(f"{case.name}: the {actual[0]} results in {output} differ from DuckDB's {expected[0]}")


def replication(case: Case, nervixd: Path, directory: Path, bids: str, rows: int) -> list[float]:
    """Returns the CPU-seconds of a single server, and those of the owner in a cluster of three."""
    closed = "true"
    if case.width:
        # A server leaves the windows open that end after the last watermark.
        last = f"""SELECT max("at") FROM read_json('{directory / bids}', columns = {{"at": 'TIMESTAMP'}})"""
        closed = f"start + to_microseconds({case.width}) <= ({last}) - INTERVAL 4 SECONDS"
    expected, output, seconds = digest(case, directory / "duckdb.ndjson", closed), directory / "nervix.ndjson", []
    for nodes in (1, 3):
        seconds.append(served.measure(nervixd, directory / "default.nspl", nodes, rows, output, expected[0]))
        verify(case, output, expected)
    return seconds


def measure(case: Case, nervixd: Path, directory: Path, bids: str, rounds: int) -> dict[str, float]:
    """Returns the median CPU-seconds of "duckdb" and of each of INGESTORS, which run in turn."""
    python = [sys.executable, "-c", "import duckdb, sys; duckdb.execute('SET threads = 1'); duckdb.execute(sys.argv[1])"]
    copy = f"COPY ({duckdb_query(case, bids)}) TO 'duckdb.ndjson' (FORMAT JSON)"
    for name, clauses in INGESTORS.items():
        program = (WINDOW if case.width else DEDUPLICATOR).format(bids=bids, width=case.width, step=case.step, **clauses)
        (directory / f"{name}.nspl").write_text(program)
    seconds: dict[str, list[float]] = {name: [] for name in ["duckdb", *INGESTORS]}
    for _ in range(rounds):
        (directory / "duckdb.ndjson").unlink(missing_ok=True)
        seconds["duckdb"].append(cpu_seconds([*python, copy], directory) - cpu_seconds([*python, "SELECT 1"], directory))
        expected = digest(case, directory / "duckdb.ndjson")
        for name in INGESTORS:
            shutil.rmtree(directory / "data", ignore_errors=True)
            (directory / "nervix.ndjson").unlink(missing_ok=True)
            seconds[name].append(cpu_seconds([str(nervixd), "run", f"{name}.nspl", "--data", "data", "--final"], directory))
            verify(case, directory / "nervix.ndjson", expected)
    return {name: statistics.median(runs) for name, runs in seconds.items()}


def rates(peer: float, ours: list[float]) -> str:
    """Returns two cells: the CPU-seconds of a peer, and the rate of each of ours relative to it."""
    return f"{peer:.2f} | " + ", ".join(f"{peer / seconds:.2f}x" for seconds in ours)


def main() -> None:
    names = [case.name for case in CASES]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nervixd", type=Path, default=Path("bin/nervixd"))
    parser.add_argument("--dir", type=Path, default=Path("bench-out/windows"))
    parser.add_argument("--rows", type=int, default=3_000_000)
    parser.add_argument("--rounds", type=int, default=3, help="runs of Nervix and DuckDB; Flink and servers run once")
    parser.add_argument("--only", nargs="+", choices=names, default=names)
    parser.add_argument("--replica", action="store_true", help="also compare a single server with one that has a replica")
    flink.add_arguments(parser)
    args = parser.parse_args()
    directory, nervixd = args.dir.resolve(), args.nervixd.resolve()
    directory.mkdir(parents=True, exist_ok=True)
    inputs = {case: write_bids(directory, args.rows, case.spacing) for case in CASES if case.name in args.only}

    flink_seconds: dict[str, float] = {}
    compared = {case: bids for case, bids in inputs.items() if not case.duckdb_only}
    if args.flink and compared:
        jobs = {case.name: flink_job(case, bids) for case, bids in compared.items()}
        flink_seconds = flink.measure(args.flink, directory, list(set(compared.values())), jobs, args.warm_up)

    print(f"CPU-seconds for {args.rows:,} bids; DuckDB's are without the start-up of Python.")
    print("Rates are those of the default and the batched ingestor, or of the owner relative to one server.\n")
    print("| Work | Results | Default | Batched | DuckDB | Rates | Flink | Rates | One server | Owner with a replica | Rate |")
    print("| --- " * 11 + "|")
    for case, bids in inputs.items():
        seconds = measure(case, nervixd, directory, bids, args.rounds)
        ours = [seconds[name] for name in INGESTORS]
        expected = digest(case, directory / "duckdb.ndjson")
        against_flink, replicated = "- | -", "- | - | -"
        if case.name in flink_seconds:
            verify(case, flink.output(directory, case.name), expected)
            against_flink = rates(flink_seconds[case.name], ours)
        if args.replica and case in compared:
            alone, owner = replication(case, nervixd, directory, bids, args.rows)
            replicated = f"{alone:.2f} | {owner:.2f} | {alone / owner:.2f}x"
        cells = [case.name, f"{expected[0]:,}", *(f"{s:.2f}" for s in ours), rates(seconds["duckdb"], ours)]
        print("|", " | ".join([*cells, against_flink, replicated]), "|", flush=True)


if __name__ == "__main__":
    main()
