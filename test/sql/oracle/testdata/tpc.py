# SPDX-License-Identifier: Apache-2.0
"""Writes the tables of TPC-H or TPC-DS as NDJSON, and prints their columns and the queries as JSON.

Usage: tpc.py (tpch | tpcds) SCALE DIRECTORY

Each table gets the key row_id, and two files: TABLE.0 has its rows, and TABLE.1 has them after about 1% were
inserted, updated or deleted. TABLE.0.events and TABLE.1.events are the Debezium events that lead there.
"""

import importlib
import json
import pathlib
import sys

import duckdb


def write_table(db: duckdb.DuckDBPyConnection, table: str, path: str) -> str:
    """Writes the files of a table, and returns its columns."""
    columns = [row[:2] for row in db.execute(f"DESCRIBE {table}").fetchall()]
    amounts = [f"({name} * 0.5)::{kind} AS {name}" for name, kind in columns if kind.startswith("DECIMAL")]
    updated = f"* REPLACE ({', '.join(amounts)})" if amounts else "*"
    db.execute(f"""
        CREATE OR REPLACE TEMP TABLE whole AS SELECT *, rowid AS row_id FROM {table};
        CREATE OR REPLACE TEMP VIEW earlier AS FROM whole WHERE row_id % 300 <> 51;
        CREATE OR REPLACE TEMP VIEW later AS FROM whole WHERE row_id % 300 NOT IN (52, 53)
          UNION ALL SELECT {updated} FROM whole WHERE row_id % 300 = 52;
        COPY earlier TO '{path}.0' (FORMAT JSON);
        COPY later TO '{path}.1' (FORMAT JSON);
        COPY (SELECT 'r' AS op, earlier AS after FROM earlier) TO '{path}.0.events' (FORMAT JSON);
        COPY (SELECT if(row_id % 300 = 51, 'c', 'u') AS op, later AS after FROM later WHERE row_id % 300 IN (51, 52)
          UNION ALL BY NAME SELECT 'd' AS op, whole AS before FROM whole WHERE row_id % 300 = 53)
          TO '{path}.1.events' (FORMAT JSON)""")
    return ", ".join(f"{name} {kind}" for name, kind in columns) + ", row_id BIGINT"


def main() -> None:
    suite, scale, directory = sys.argv[1:]
    package = pathlib.Path(importlib.import_module(f"duckdb_extension_{suite}").__path__[0])
    db = duckdb.connect(config={"threads": 1})
    db.execute("SET enable_progress_bar = false")
    db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    db.execute(f"CALL {'dbgen' if suite == 'tpch' else 'dsdgen'}(sf = {float(scale)})")
    if suite == "tpcds":  # the calendar has two centuries at any scale
        db.execute("DELETE FROM date_dim WHERE d_year NOT BETWEEN 1997 AND 2004")
    tables = {name: write_table(db, name, f"{directory}/{name}") for name, in db.execute("SHOW TABLES").fetchall()}
    queries = [text.strip().rstrip(";") for _, text in db.execute(f"FROM {suite}_queries()").fetchall()]
    json.dump({"Tables": tables, "Queries": queries}, sys.stdout)


main()
