# SPDX-License-Identifier: Apache-2.0
"""Loads rows into a table."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import closing
from ctypes import byref, c_int64
from typing import Any

from ._arrow import Field, Schema
from ._encode import snapshot
from ._input import Rows, batches, export_arrow
from ._native import Deadline, Handle, call, interruptible, lib


def append_rows(open_appender: Callable[[str], Handle], table: str, rows: Rows, deadline: Deadline) -> int:
    """Inserts rows into a table, and returns their number. Columns that no row has get their defaults."""
    with closing(open_appender(table)) as handle:
        schema = Schema.new()
        with handle as appender:
            call(lib.nx_appender_schema, appender, byref(schema))
        row_type = Field.read(schema)
        data, names = _with_names(row_type, rows)
        supplied = [column.name for column in row_type.children if column.name in names]
        if len(supplied) in (0, len(row_type.children)):
            return _commit_rows(handle, data, deadline)

    columns = ", ".join('"' + name.replace('"', '""') + '"' for name in supplied)
    name = f'"{table.lower()}"' if table.isidentifier() else table
    with closing(open_appender(f"{name} ({columns})")) as handle:
        return _commit_rows(handle, data, deadline)


def _with_names(row_type: Field, rows: Any) -> tuple[Any, set[str]]:
    """Consumes rows, and returns them with the names of their columns. batches() reports invalid ones."""
    if exported := export_arrow(rows):
        if not exported.schema.release:
            return exported, set()
        given = Field.read(exported.schema)
        columns = tuple(column._replace(name=_column_name(row_type, column.name)) for column in given.children)
        return exported._replace(renamed=given._replace(children=columns)), {column.name for column in columns}
    if isinstance(rows, (str, bytes, Mapping)) or not isinstance(rows, Iterable):
        return rows, set()
    if not isinstance(rows, (list, tuple)):
        rows = [snapshot(row_type, _with_column_names(row_type, row)) for row in rows]
    names = {name for row in rows if isinstance(row, Mapping) for name in row}
    column_names = {_column_name(row_type, name) for name in names}
    if column_names != names:
        rows = [_with_column_names(row_type, row) for row in rows]
    return rows, column_names


def _column_name(row_type: Field, name: str) -> str:
    """Returns the column that a name stands for, or else the name. As in SQL, its case need not match."""
    columns = [column.name for column in row_type.children]
    if name in columns or not isinstance(name, str):
        return name
    return next((column for column in columns if column.lower() == name.lower()), name)


def _with_column_names(row_type: Field, row: Any) -> Any:
    """Renames the members of a row. One that names a column twice is left for batches() to report."""
    if not isinstance(row, Mapping) or row.keys() <= {column.name for column in row_type.children}:
        return row
    renamed = {_column_name(row_type, name): value for name, value in row.items()}
    return renamed if len(renamed) == len(row) else row


def _commit_rows(handle: Handle, rows: Any, deadline: Deadline) -> int:
    """Appends all rows through an open appender, commits them, and returns their number."""
    schema, count = Schema.new(), c_int64()

    def request(function: Callable[..., int], *arguments: object) -> None:
        with handle as appender:
            call(function, appender, *arguments)

    request(lib.nx_appender_schema, byref(schema))
    for array in batches(schema, rows):
        request(lib.nx_append_arrow, byref(schema), byref(array))
    interruptible(lambda: request(lib.nx_appender_commit, deadline.left_ns(), byref(count)))
    return count.value
