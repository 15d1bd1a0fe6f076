# SPDX-License-Identifier: Apache-2.0
"""Reads tables and queries as JSON, and prints DuckDB's rows for each query."""

import datetime
import json
import re
import sys

import duckdb

SECONDS = r"INTERVAL (\d+) SECOND"
BUCKET = r"time_bucket(INTERVAL \2 SECOND, t, TIMESTAMP '1970-01-01')"

# DuckDB has no window tables. These replacements define them over the column t.
WINDOWS = {
    rf"TUMBLE\((\w+), t, {SECONDS}\)":
        rf"(SELECT *, {BUCKET} AS window_start, window_start + INTERVAL \2 SECOND AS window_end FROM \1)",
    rf"HOP\((\w+), t, {SECONDS}, {SECONDS}\)":
        rf"""(SELECT \1.*, {BUCKET} - to_seconds(i * \2) AS window_start, window_start + INTERVAL \3 SECOND AS window_end
        FROM \1, range(\3) AS steps(i) WHERE t < window_end)""",
    rf"SESSION\((\w+) PARTITION BY k, t, {SECONDS}\)":
        r"""(SELECT *, min(t) OVER w AS window_start, max(t) OVER w + INTERVAL \2 SECOND AS window_end FROM (
        SELECT *, count(*) FILTER (opens) OVER (PARTITION BY k ORDER BY t) AS session FROM (
        SELECT *, t >= lag(t) OVER (PARTITION BY k ORDER BY t) + INTERVAL \2 SECOND AS opens FROM \1))
        WINDOW w AS (PARTITION BY k, session))""",
}


def encode(value):
    if isinstance(value, datetime.datetime):
        return value.isoformat() + "Z"
    if isinstance(value, datetime.date):
        return value.isoformat() + "T00:00:00Z"
    return float(value)


request = json.load(sys.stdin)
db = duckdb.connect(config={"threads": 1})
db.execute("SET enable_progress_bar = false; SET TimeZone = 'UTC'")
for name, path in request["tables"].items():
    db.execute(f"CREATE TABLE {name} ({request['columns']}); COPY {name} FROM '{path}' (FORMAT JSON)")
results = []
for number, query in enumerate(request["queries"]):
    for pattern, replacement in WINDOWS.items():
        query = re.sub(pattern, replacement, query)
    results.append(db.execute(f"CREATE TABLE v{number} AS {query}; FROM v{number}").fetchall())
json.dump(results, sys.stdout, default=encode)
