# SPDX-License-Identifier: Apache-2.0
"""Turns the argument of a send into struct arrays with exactly the ingestor's types.

libnervix receives no schema with an array, and would misread any other type.
"""

from collections.abc import Iterable, Iterator, Mapping
from ctypes import byref
from itertools import islice
from typing import Any, NamedTuple, Protocol

from ._arrow import Array, Field, Schema, Stream, check_allocation
from ._decode import decode, validity
from ._encode import encode, snapshot, unknown_field
from ._errors import invalid_batch
from ._native import from_c, lib

MAX_ROWS = 65_536

_PLAIN_STRING_KINDS = {"U": "u", "vu": "u", "Z": "z", "vz": "z"}


class ArrowArrayExporter(Protocol):
    def __arrow_c_array__(self) -> tuple[object, object]: ...


class ArrowStreamExporter(Protocol):
    def __arrow_c_stream__(self) -> object: ...


Rows = Iterable[Mapping[str, Any]] | ArrowArrayExporter | ArrowStreamExporter


class ArrowInput(NamedTuple):
    """Arrow data that has been exported, and can be read once."""

    schema: Schema
    arrays: Iterable[Array]
    renamed: Field | None = None  # the schema with the names by which its columns are matched


def export_arrow(rows: Any) -> ArrowInput | None:
    """Returns None if rows is not Arrow data."""
    if isinstance(rows, ArrowInput):
        return rows
    if hasattr(rows, "__arrow_c_array__"):
        schema_capsule, array_capsule = rows.__arrow_c_array__()
        return ArrowInput(Schema.inside(schema_capsule), [Array.inside(array_capsule)])
    if hasattr(rows, "__arrow_c_stream__"):
        stream = Stream.inside(rows.__arrow_c_stream__())
        if not stream.release:
            raise invalid_batch("the Arrow stream was already consumed")
        source = Schema.new()
        _check_stream(stream, stream.get_schema(byref(stream), byref(source)))
        return ArrowInput(source, _read_stream(stream))
    return None


def batches(schema: Schema, rows: Any) -> Iterable[Array]:
    """Returns arrays of any length. Each is valid until the next is requested."""
    if exported := export_arrow(rows):
        return _from_arrow(schema, exported)
    if isinstance(rows, (str, bytes, Mapping)) or not isinstance(rows, Iterable):
        raise invalid_batch(f"expected a list of dicts or an Arrow table, got {type(rows).__name__}")
    row_type = Field.read(schema)
    if isinstance(rows, (list, tuple)):
        # The rows are in memory already, so all of them can be validated before any is sent.
        return list(_from_dicts(row_type, iter(rows)))
    # An iterator may overwrite one row to produce the next, long before the batch is encoded.
    return _from_dicts(row_type, (snapshot(row_type, row) for row in rows))


def _from_dicts(schema: Field, rows: Iterator[Any]) -> Iterator[Array]:
    first_row = 0
    while chunk := list(islice(rows, MAX_ROWS)):
        array = Array.new()
        encode(schema, chunk, array, first_row)
        yield array
        first_row += len(chunk)


def _check_stream(stream: Stream, errno: int) -> None:
    if errno:
        raise invalid_batch(f"cannot read the Arrow stream: {from_c(stream.get_last_error(byref(stream)))}")


def _read_stream(stream: Stream) -> Iterator[Array]:
    while True:
        array = Array.new()
        _check_stream(stream, stream.get_next(byref(stream), byref(array)))
        if not array.release:
            return
        yield array


def _column_positions(schema: Field, source: Field) -> dict[str, int]:
    if source.kind != "+s":
        raise invalid_batch("expected an Arrow table or record batch, got a single column")
    known = {field.name for field in schema.children}
    positions: dict[str, int] = {}
    for position, column in enumerate(source.children):
        if column.name not in known:
            if column.name.startswith("__index_level_"):  # the unnamed index of a pandas frame
                continue
            raise invalid_batch(unknown_field(column.name, schema))
        if column.name in positions:
            raise invalid_batch(f"the table has two columns named {column.name!r}")
        positions[column.name] = position
    return positions


def _from_arrow(target: Schema, data: ArrowInput) -> Iterable[Array]:
    source, arrays, renamed = data
    if not source.release:
        raise invalid_batch("the Arrow data was already consumed")
    if lib.schema_matches(byref(target), byref(source)):
        return arrays
    return _convert_arrays(target, source, renamed or Field.read(source), arrays)


def _convert_arrays(target: Schema, source: Schema, given: Field, arrays: Iterable[Array]) -> Iterator[Array]:
    """Reorders the columns, and copies only those whose type differs."""
    wanted = Field.read(target)
    positions = _column_positions(wanted, given)
    first_row = 0
    for array in arrays:
        end = array.offset + array.length
        for start in range(array.offset, end, MAX_ROWS):
            count = min(MAX_ROWS, end - start)
            out = Array.new()
            out.init(count, len(wanted.children))
            out.add_validity(validity(array, start, count))
            for i, field in enumerate(wanted.children):
                at = positions.get(field.name)
                if at is None:
                    encode(field, [None] * count, out.child(i), first_row)
                    continue
                column, column_type = borrow(array.child(at), start, count), given.children[at]
                if lib.schema_matches(target.children[i], source.children[at]):
                    out.children[i][0] = column
                elif _PLAIN_STRING_KINDS.get(column_type.kind) == field.kind:
                    _copy_strings(column_type, column, out.child(i))
                else:
                    values = decode(column_type, column, 0, count, for_send=True)
                    if any(value is not None for value in values):  # pandas types an empty column as float
                        _check_convertible(field, column_type)
                    encode(field, values, out.child(i), first_row)
            yield out
            first_row += count


def borrow(array: Array, start: int, count: int) -> Array:
    """Returns a slice that shares the buffers of array, and does not keep them alive."""
    part = Array.from_buffer_copy(array)
    part.offset += start
    part.length = count
    part.null_count = -1 if array.null_count else 0  # -1 means not counted
    part.release = None
    return part


def _copy_strings(source: Field, array: Array, out: Array) -> None:
    out.init(array.length, 0)
    out.add_validity(validity(array, array.offset, array.length))
    check_allocation(lib.array_add_strings(byref(out), byref(array), source.kind.startswith("v"), array.offset))


def _check_convertible(target: Field, source: Field) -> None:
    """Rejects times for numbers and the reverse. Both decode to int, which would hide the unit."""
    source = source.dictionary or source
    if source.kind not in ("n", "u", "U", "vu") and source.kind.startswith("t") != target.kind.startswith("t"):
        raise invalid_batch(f"column {target.name!r}: Arrow timestamps and dates match DATETIME only; cast the column")
    members = {child.name: child for child in source.children}
    for child in target.children:
        match = members.get(child.name) if target.kind == "+s" else next(iter(source.children), None)
        if match:
            _check_convertible(child, match)
