# SPDX-License-Identifier: Apache-2.0
"""Run each line of standard input in DuckDB, and print the first row of its result."""

import sys

import duckdb


def main() -> None:
    connection = duckdb.connect()
    connection.execute("SET enable_progress_bar = false")
    for statement in sys.stdin:
        row = connection.execute(statement).fetchone() or ()
        print(*("NULL" if value is None else value for value in row), sep="|", flush=True)


if __name__ == "__main__":
    main()
