# SPDX-License-Identifier: Apache-2.0
"""Reads queries and states of their tables as JSON, and prints DuckDB's rows for each state and query."""

import datetime
import decimal
import json
import math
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
    rf"CUMULATE\((\w+), t, {SECONDS}, {SECONDS}\)":
        r"""(SELECT \1.*, time_bucket(INTERVAL \3 SECOND, t, TIMESTAMP '1970-01-01') AS window_start,
        window_start + to_seconds(i) AS window_end FROM \1, generate_series(\2, \3, \2) AS steps(i) WHERE t < window_end)""",
    r"\sEMIT FINAL": "",
    rf"SESSION\((\w+) PARTITION BY k, t, {SECONDS}\)":
        r"""(SELECT *, min(t) OVER w AS window_start, max(t) OVER w + INTERVAL \2 SECOND AS window_end FROM (
        SELECT *, count(*) FILTER (opens) OVER (PARTITION BY k ORDER BY t) AS session FROM (
        SELECT *, t >= lag(t) OVER (PARTITION BY k ORDER BY t) + INTERVAL \2 SECOND AS opens FROM \1))
        WINDOW w AS (PARTITION BY k, session))""",
}

# Python would convert these types with a loss.
CASTS = {"INTERVAL": "::VARCHAR", "TIME": "::VARCHAR", "UUID": "::VARCHAR", "TIMESTAMP WITH TIME ZONE": "::TIMESTAMP"}


def encode(value: object) -> object:
    """Returns a value as Nervix writes it in JSON."""
    if isinstance(value, datetime.datetime):
        return value.replace(tzinfo=None).isoformat() + "Z"
    if isinstance(value, datetime.date):
        return value.isoformat() + "T00:00:00Z"
    if isinstance(value, decimal.Decimal):
        return float(value)
    if isinstance(value, float) and not math.isfinite(value):
        return str(value)
    if isinstance(value, (list, tuple)):
        return [encode(element) for element in value]
    if isinstance(value, dict):
        return {name: encode(member) for name, member in value.items()}
    return value


def answer(db: duckdb.DuckDBPyConnection, name: str, query: str) -> dict[str, object]:
    """Stores the result of a query as a table, and returns its rows or the error."""
    for pattern, replacement in WINDOWS.items():
        query = re.sub(pattern, replacement, query)
    try:
        columns = db.execute(f"CREATE OR REPLACE TABLE {name} AS {query}; FROM {name} LIMIT 0").description
        values = [f"#{i + 1}{CASTS.get(str(column[1]), '')}" for i, column in enumerate(columns)]
        return {"Rows": encode(db.execute(f"SELECT {', '.join(values)} FROM {name}").fetchall())}
    except duckdb.Error as error:
        return {"Error": str(error)}


def main() -> None:
    request = json.load(sys.stdin)
    db = duckdb.connect(config={"threads": 1})
    db.execute("SET enable_progress_bar = false; SET TimeZone = 'UTC'")
    answers = []
    for tables in request["states"]:
        for name, table in tables.items():
            db.execute(f"CREATE OR REPLACE TABLE {name} ({table['Columns']})")
            db.execute(f"COPY {name} FROM '{table['Path']}' (FORMAT JSON)")
        answers.append([answer(db, f"v{number}", query) for number, query in enumerate(request["queries"])])
    json.dump(answers, sys.stdout)


main()
