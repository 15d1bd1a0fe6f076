# SPDX-License-Identifier: Apache-2.0
"""The job of bench/ndjson in two batch engines, on one thread: engines.py duckdb|polars INPUT OUTPUT.

Both get the schema, parse the time and write it as RFC 3339, as Nervix does. Neither syncs its output.
"""

import os
import sys

RFC3339 = "%Y-%m-%dT%H:%M:%SZ"


def with_duckdb(source: str, target: str) -> None:
    """Run the job as one COPY statement."""
    import duckdb

    def literal(text: str) -> str:
        return "'" + text.replace("'", "''") + "'"

    reader, written = "read_json(%s, format = 'newline_delimited'", "json"
    if source.endswith(".csv"):
        reader, written = "read_csv(%s, header = true, auto_detect = false", "csv"
    duckdb.connect(config={"threads": 1}).execute(f"""
        COPY (
            SELECT * REPLACE (upper(message) AS message)
            FROM {reader % literal(source)}, columns = {{
                'id': 'BIGINT', 'device': 'VARCHAR', 'at': 'TIMESTAMP', 'value': 'DOUBLE', 'ok': 'BOOLEAN', 'message': 'VARCHAR'}})
            WHERE contains(message, 'omega')
        ) TO {literal(target)} (FORMAT {written}, TIMESTAMPFORMAT '{RFC3339}')""")


def with_polars(source: str, target: str) -> None:
    """Run the job as one streaming query."""
    os.environ["POLARS_MAX_THREADS"] = "1"
    import polars as pl

    schema = {"id": pl.Int64, "device": pl.String, "at": pl.String, "value": pl.Float64, "ok": pl.Boolean, "message": pl.String}
    message = pl.col("message")
    rows = pl.scan_ndjson(source, schema=schema).filter(message.str.contains("omega", literal=True))
    at = pl.col("at").str.to_datetime(RFC3339, time_zone="UTC")  # many times faster than a Datetime in the schema
    rows.with_columns(at, message.str.to_uppercase()).sink_ndjson(target)


if __name__ == "__main__":
    {"duckdb": with_duckdb, "polars": with_polars}[sys.argv[1]](sys.argv[2], sys.argv[3])
