# SPDX-License-Identifier: Apache-2.0
"""The jobs of `make bench-jobs`, each written for Nervix, DuckDB and Flink.

The input is auction bids with 1,000 keys, up to 3 s out of order; every tenth repeats an earlier one.
"""

import re
from dataclasses import dataclass
from pathlib import Path

import duckdb


@dataclass(frozen=True)
class Job:
    """One job in each language. An empty text means that it has no such form."""

    sql: str
    duckdb: str
    flink: str = ""
    nspl: str = ""
    key: str = ""  # the key columns, if the SQL view is updating
    served: bool = False  # the NSPL program also runs in a server
    output: str = "ndjson"  # or "parquet"


FILTER = """
CREATE DOMAIN auctions;
USE auctions;
CREATE SCHEMA bid (auction I64, bidder I64, price I64);
CREATE RELAY bids SCHEMA bid UNBRANCHED;
CREATE INGESTOR reader FROM FILE '{bids}' DECODE {format} TO bids INHERIT ALL WHERE price < 400000;
CREATE EMITTER writer FROM bids TO FILE 'nervix.ndjson' ENCODE JSON;
START;
"""

PARQUET = """
CREATE DOMAIN auctions;
USE auctions;
CREATE SCHEMA bid (auction I64, bidder I64, price I64, channel STRING, at DATETIME);
CREATE RELAY bids SCHEMA bid UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'bids.parquet' DECODE PARQUET TO bids INHERIT ALL WHERE price < 400000;
CREATE EMITTER writer FROM bids TO FILE 'nervix' ENCODE PARQUET;
START;
"""

WINDOW = """
CREATE DOMAIN auctions;
USE auctions;
CREATE SCHEMA bid (auction I64, price I64, at DATETIME);
CREATE SCHEMA total (auction I64, start DATETIME, bids I64, turnover I64, highest I64);
CREATE SCHEMA auction_key (auction I64);
CREATE BRANCH by_auction SCHEMA auction_key TTL 48h;
CREATE RELAY bids SCHEMA bid BRANCHED BY by_auction;
CREATE RELAY totals SCHEMA total BRANCHED BY by_auction;
CREATE INGESTOR reader FROM FILE '{bids}' DECODE JSON TIMESTAMP AT at TO bids;
CREATE WINDOW PROCESSOR w FROM bids WIDTH {width}s DURATION STEP {step}s DURATION ALIGNED ALLOWED LATENESS 4s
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
CREATE INGESTOR reader FROM FILE '{bids}' DECODE JSON TO bids;
CREATE DEDUPLICATOR d FROM bids DEDUPLICATE ON input.auction, input.bidder, input.price MAX TIME 1h TO unique_bids;
CREATE EMITTER writer FROM unique_bids TO FILE 'nervix.ndjson' ENCODE JSON;
START;
"""

TABLES = """CREATE TABLE bid (auction BIGINT, bidder BIGINT, price BIGINT) FROM FILE 'bids.ndjson' DECODE JSON;
CREATE TABLE csv_bid (auction BIGINT, bidder BIGINT, price BIGINT) FROM FILE 'bids.csv' DECODE CSV;
CREATE TABLE timed (auction BIGINT, price BIGINT, "at" TIMESTAMP, WATERMARK FOR "at" AS "at" - INTERVAL '4' SECOND)
  FROM FILE 'bids.ndjson' DECODE JSON;
CREATE TABLE person (id BIGINT, name VARCHAR) FROM FILE 'people.ndjson' DECODE JSON;
"""

DUCKDB_TABLES = """
CREATE VIEW bid AS FROM read_json('bids.ndjson', columns = {auction: 'BIGINT', bidder: 'BIGINT', price: 'BIGINT'});
CREATE VIEW csv_bid AS SELECT auction, bidder, price FROM read_csv('bids.csv', header = true, auto_detect = false,
  columns = {auction: 'BIGINT', bidder: 'BIGINT', price: 'BIGINT', channel: 'VARCHAR', "at": 'VARCHAR'});
CREATE VIEW timed AS FROM read_json('bids.ndjson', columns = {auction: 'BIGINT', price: 'BIGINT', "at": 'TIMESTAMP'});
CREATE VIEW person AS FROM read_json('people.ndjson', columns = {id: 'BIGINT', name: 'VARCHAR'});
"""

FLINK_FILE = "WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '{input}/%s.ndjson');\n"
FLINK_TABLES = (
    f"CREATE TABLE bid (auction BIGINT, bidder BIGINT, price BIGINT, arrived AS PROCTIME()) {FLINK_FILE % 'bids'}"
    f"CREATE TABLE person (id BIGINT, name STRING) {FLINK_FILE % 'people'}"
    "CREATE TABLE timed (auction BIGINT, price BIGINT, `at` TIMESTAMP_LTZ(3), "
    f"WATERMARK FOR `at` AS `at` - INTERVAL '4' SECOND) {FLINK_FILE % 'bids'}"
)


def view(query: str) -> str:
    """Returns the SQL program of a query. Like those in NSPL, it declares only what it reads."""
    words = re.findall(r"\w+", query)
    tables = [table for table in TABLES.split(";")[:-1] if table.split()[2] in words]
    emitter = "CREATE EMITTER writer FROM result TO FILE 'nervix.ndjson' ENCODE JSON;"
    return ";\n".join([*tables, f"CREATE VIEW result AS {query}", emitter])


def window(width: int, step: int) -> Job:
    """Returns the job for windows of so many seconds. DuckDB aggregates each step first."""
    function, sizes = "TUMBLE", f"INTERVAL '{width}' SECOND"
    if step < width:
        function, sizes = "HOP", f"INTERVAL '{step}' SECOND, {sizes}"
    totals = "count(*) AS bids, sum(price) AS turnover, max(price) AS highest"
    return Job(
        sql=f'SELECT auction, window_start AS "start", {totals} FROM {function}(timed, "at", {sizes}) GROUP BY ALL',
        duckdb=f"""SELECT auction, make_timestamp((pane - k) * {step * 10**6}) AS start,
            sum(bids) AS bids, sum(turnover) AS turnover, max(highest) AS highest
          FROM (SELECT auction, epoch_us("at") // {step * 10**6} AS pane, {totals} FROM timed GROUP BY ALL),
            range({width // step}) AS r(k) GROUP BY ALL""",
        flink=f"""{{to_file}} SELECT auction, window_start AS `start`, {totals}
          FROM TABLE({function}(TABLE timed, DESCRIPTOR(`at`), {sizes})) GROUP BY auction, window_start, window_end""",
        nspl=WINDOW.format(bids="bids.ndjson", width=width, step=step),
    )


CHEAP = "SELECT auction, bidder, price FROM bid WHERE price < 400000"
CHEAP_CSV = CHEAP.replace("FROM bid", "FROM csv_bid")
DISTINCT = "SELECT DISTINCT * FROM bid"
FLINK_DISTINCT = """{to_file} SELECT auction, bidder, price FROM
  (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction, bidder, price ORDER BY arrived) AS n FROM bid) WHERE n = 1"""
GROUP = "SELECT bidder, count(*) AS bids, sum(price) AS turnover FROM bid GROUP BY bidder"
JOIN = "SELECT auction, name, price FROM bid JOIN person ON bidder = id"

JOBS = {
    "filter": Job(CHEAP, CHEAP, "{to_file} " + CHEAP, FILTER.format(bids="bids.ndjson", format="JSON"), served=True),
    "csv": Job(CHEAP_CSV, CHEAP_CSV, nspl=FILTER.format(bids="bids.csv", format="CSV"), served=True),
    "parquet": Job("", "FROM 'bids.parquet' WHERE price < 400000", nspl=PARQUET, output="parquet"),
    "tumbling": window(10, 10),
    "sliding": window(10, 2),
    "deduplication": Job(
        DISTINCT, DISTINCT, FLINK_DISTINCT, DEDUPLICATOR.format(bids="bids.ndjson"), key="auction, bidder, price"
    ),
    "group": Job(GROUP, GROUP, "{to_nothing} " + GROUP, key="bidder"),
    "join": Job(JOIN, JOIN, "{to_file} " + JOIN),
}


def write_inputs(rows: int) -> None:
    """Writes the input files that the working directory lacks."""
    bids = f"""SELECT hash(i, 1) % 1000 AS auction, hash(i, 2) % 100000 AS bidder,
          hash(i, 3) % 1000000 AS price, 'channel-' || hash(i, 4) % 10 AS channel,
          strftime(make_timestamp(1700000000000000 + i * 100 - (hash(i, 5) % 3000000)::BIGINT),
            '%Y-%m-%dT%H:%M:%S.%fZ') AS "at"
        FROM (SELECT if(n % 10 = 9, n - 9, n) AS i FROM range({rows}) AS r(n))"""
    people = "SELECT id, 'person-' || id AS name FROM range(100000) r(id)"
    typed = f'SELECT COLUMNS(* EXCLUDE (channel, "at"))::BIGINT, channel, "at"::TIMESTAMP AS "at" FROM ({bids})'
    for name, query in {"bids.ndjson": bids, "bids.csv": bids, "bids.parquet": typed, "people.ndjson": people}.items():
        if not Path(name).exists():
            duckdb.execute(f"COPY ({query}) TO '{name}' (USE_TMP_FILE true)")
