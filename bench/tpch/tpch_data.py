# SPDX-License-Identifier: Apache-2.0
"""Writes the tables of TPC-H as TABLE.parquet, and its queries as qN.sql.

Usage: tpch_data.py SCALE DIRECTORY

It needs the Python that `tools/servers.sh check tpc` prints.
"""

import importlib
import pathlib
import sys

import duckdb


def main() -> None:
    scale, directory = float(sys.argv[1]), pathlib.Path(sys.argv[2])
    directory.mkdir(parents=True, exist_ok=True)
    package = pathlib.Path(importlib.import_module("duckdb_extension_tpch").__path__[0])
    db = duckdb.connect()
    db.execute("SET enable_progress_bar = false")
    db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    db.execute(f"CALL dbgen(sf = {scale})")
    for table, in db.execute("SHOW TABLES").fetchall():
        db.table(table).write_parquet(str(directory / f"{table}.parquet"))
    for number, text in db.execute("FROM tpch_queries()").fetchall():
        (directory / f"q{number}.sql").write_text(text.strip().rstrip(";") + "\n")


main()
