# SPDX-License-Identifier: Apache-2.0
"""Loads rows into a table."""

from collections.abc import Callable
from ctypes import byref, c_int64

from ._arrow import Schema
from ._input import Rows, batches
from ._native import Deadline, Handle, call, interruptible, lib


def append_rows(handle: Handle, rows: Rows, deadline: Deadline) -> int:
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
