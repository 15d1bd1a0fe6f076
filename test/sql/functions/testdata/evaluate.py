# SPDX-License-Identifier: Apache-2.0
"""Answers the requests of the function tests with DuckDB. Requests and responses are JSON."""

import json
import sys
from typing import Any

import duckdb

db = duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False, "memory_limit": "512MB"})
db.execute("SET TimeZone = 'UTC'")
tables: dict[tuple[str, ...], str] = {}


def table_of(domain: list[str]) -> str:
    """Returns a table whose only row has the constants as a list."""
    key = tuple(domain)
    if key not in tables:
        tables[key] = f"domain{len(tables)}"
        db.execute(f"CREATE TABLE {tables[key]} AS SELECT [{', '.join(domain)}] AS items")
    return tables[key]


def evaluate(probe: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the outcome of each row."""
    text = f"[CAST(({probe['Expression']}) AS VARCHAR)]"
    query = f"SELECT {text}"
    if probe["Domains"]:
        columns = ", ".join(f"d{i}.items[r[{i + 1}] + 1] AS c{i}" for i in range(len(probe["Domains"])))
        domains = ", ".join(f"{table_of(domain)} d{i}" for i, domain in enumerate(probe["Domains"]))
        rows = f"SELECT unnest('{probe['Rows']}'::INTEGER[][]) AS r, unnest(range({len(probe['Rows'])})) AS n"
        db.execute(f"CREATE OR REPLACE TABLE t AS SELECT {columns} FROM ({rows}), {domains} ORDER BY n")
        # TRY makes the list null for a row that fails, which tells it from a null value.
        query = f"SELECT TRY({text}) FROM t"
    try:
        results = db.execute(query).fetchall()
    except (duckdb.Error, UnicodeDecodeError) as error:
        return [{"Error": str(error).split("\n")[0]}] * len(probe["Rows"])
    return [{"Text": result[0]} if result else {"Error": "the row fails"} for (result,) in results]


def functions() -> list[dict[str, Any]]:
    """Returns the functions that have a name and not only a sign."""
    rows = db.execute("""
        SELECT lower(function_name), list_sort(list_distinct(flatten(list(examples) FILTER (stability = 'CONSISTENT'
               AND function_type = 'scalar'))))
        FROM duckdb_functions()
        WHERE function_type IN ('scalar', 'macro', 'aggregate', 'window') AND function_name ~ '^[a-z]\\w*$'
        GROUP BY ALL ORDER BY ALL""").fetchall()
    return [{"Name": name, "Examples": examples} for name, examples in rows]


if __name__ == "__main__":
    if sys.argv[1] == "functions":
        print(json.dumps(functions()))
    else:
        print(json.dumps([evaluate(probe) for probe in json.load(sys.stdin)]))
