# SPDX-License-Identifier: Apache-2.0
"""Converts Python values to Arrow arrays of Nervix types."""

import decimal
import struct
from bisect import bisect_right
from collections.abc import Callable, Collection, Mapping, Sequence, Set
from contextlib import suppress
from datetime import datetime
from itertools import accumulate, chain
from typing import Any

from ._arrow import NUMBERS, Array, Field, pack_bits
from ._errors import invalid_batch
from ._time import interval_parts, time_to_us, to_days, to_ns

_CONVERSION_ERRORS = (TypeError, ValueError, ArithmeticError, struct.error)

_EXPECTED = {
    "b": "a bool",
    "u": "a str of valid Unicode",
    "z": "bytes",
    "tsn": "a datetime with a time zone, RFC 3339 text or nanoseconds, from 1677 to 2262",
    "tdD": "a date",
    "ttu": "a time without a time zone, or microseconds since midnight",
    "tin": "a timedelta, or a tuple of months, days and nanoseconds",
    "d": "a number that fits DECIMAL({}) without rounding",
    "+l": "a list",
    "+w": "a list of {} elements",
    "+m": "a dict",
    "+s": "a dict",
    **{kind: f"a number that fits {name}" for kind, (name, _) in NUMBERS.items()},
}


class _BadValue(Exception):
    """Each enclosing array translates index to its own, and prepends its part to path."""

    def __init__(self, index: int, problem: str) -> None:
        self.index = index
        self.problem = problem
        self.path = ""


def encode(field: Field, values: Sequence[Any], out: Array, first_row: int = 0) -> None:
    """Fills out with a column, or with rows if field is a whole schema. Errors never quote a value."""
    try:
        _encode(field, values, out)
    except _BadValue as bad:
        column = (field.name + bad.path).lstrip(".")
        where = f", column {column}" if column else ""
        raise invalid_batch(f"row {first_row + bad.index}{where}: {bad.problem}") from None


def snapshot(field: Field, value: Any) -> Any:
    """Copies the mutable parts of a value. One of the wrong type is left for encode to report."""
    match field.kind:
        case "+s" if isinstance(value, Mapping):
            members = dict(value)
            for child in field.children:
                if child.name in members and (child.children or child.kind == "z"):
                    members[child.name] = snapshot(child, members[child.name])
            return members
        case "+m" if isinstance(value, (Mapping, list, tuple)):
            with suppress(*_CONVERSION_ERRORS):
                return [snapshot(field.children[0], entry) for entry in _map_entries(value)]
        case "+l" | "+w" if _is_list_type(type(value)):
            return [snapshot(field.children[0], item) for item in value]
        case "z" if isinstance(value, (bytearray, memoryview)):
            return bytes(value)
    return value


def _is_list_type(value_type: type) -> bool:
    return issubclass(value_type, Collection) and not issubclass(value_type, (str, bytes, Mapping, Set))


def _encode(field: Field, values: Sequence[Any], out: Array) -> None:
    out.init(len(values), len(field.children))
    flags = ""
    if type(None) in set(map(type, values)):
        flags = "".join(["0" if value is None else "1" for value in values])
        if not field.nullable:
            raise _BadValue(flags.index("0"), "a value is required")
        filler = _filler(field)
        values = [filler if value is None else value for value in values]
    out.add_validity(flags)

    converted = _convert_or_locate(field, values)
    if field.kind == "+s":
        _encode_members(field, converted, out)
    elif field.children:
        _encode_elements(field, converted, out)
    elif field.kind in ("u", "z"):
        _add_offsets(list(accumulate(map(len, converted), initial=0)), out)
        out.add_buffer(b"".join(converted))
    else:
        out.add_buffer(converted)


def _filler(field: Field) -> Any:
    """Returns the value that is stored in place of a null."""
    if field.kind == "+w":
        return [_filler(field.children[0])] * int(field.parameters)
    return {"b": False, "u": "", "z": b"", "tin": (0, 0, 0), "+l": [], "+m": {}, "+s": {}}.get(field.kind, 0)


def _convert_or_locate(field: Field, values: Sequence[Any]) -> Any:
    """Converts all values at once, and looks at single ones only to report a failure."""
    try:
        return _convert(field, values)
    except _CONVERSION_ERRORS:
        for index, value in enumerate(values):
            try:
                _convert(field, [value])
            except _CONVERSION_ERRORS:
                expected = _EXPECTED[field.kind].format(field.parameters)
                given = type(value).__name__
                if isinstance(value, datetime) and value.tzinfo is None:
                    given += " without a time zone"
                raise _BadValue(index, f"expected {expected}, got {given}") from None
        raise


def _convert(field: Field, values: Sequence[Any]) -> Any:
    """Returns the data buffer of a fixed-width type, or else the validated values."""
    types = set(map(type, values))

    def require(accepts: Callable[[type], bool]) -> None:
        if not all(map(accepts, types)):
            raise TypeError

    # The names also match the booleans of NumPy.
    require(lambda t: (t.__name__ in ("bool", "bool_")) == (field.kind == "b"))
    match field.kind:
        case "b":
            return pack_bits("".join(["1" if value else "0" for value in values]))
        case "u":
            return list(map(str.encode, values))
        case "z":
            require(lambda t: issubclass(t, (bytes, bytearray, memoryview)))
            return list(map(bytes, values))
        case "tsn":
            return struct.pack(f"={len(values)}q", *(values if types == {int} else map(to_ns, values)))
        case "tsu":  # only the midnights of a DATE in the result of a query
            return struct.pack(f"={len(values)}q", *(to_days(value) * 86_400 * 10**6 for value in values))
        case "tdD":
            return struct.pack(f"={len(values)}i", *map(to_days, values))
        case "ttu":
            return struct.pack(f"={len(values)}q", *map(time_to_us, values))
        case "tin":
            return b"".join(struct.pack("=iiq", *interval_parts(value)) for value in values)
        case "d":
            return _pack_decimals(field, values)
        case "+s":
            require(lambda t: issubclass(t, Mapping))
            return values
        case "+m":
            require(lambda t: issubclass(t, (Mapping, list, tuple)))
            return [_map_entries(value) for value in values]
        case "+l" | "+w":
            require(_is_list_type)
            if field.kind == "+w" and set(map(len, values)) - {int(field.parameters)}:
                raise ValueError
            return values
    if types != {int} and field.kind not in ("f", "g"):
        values = list(map(_int_if_exact, values))
    return struct.pack(f"={len(values)}{NUMBERS[field.kind][1]}", *values)


def _int_if_exact(value: Any) -> Any:
    """Converts a whole number. DuckDB sums integers as decimals, and pandas stores them as floats beside a null."""
    if isinstance(value, float):
        limit = 2**53  # from here on, a float may be a rounded integer
    elif isinstance(value, decimal.Decimal):
        limit = 2**64
    else:
        return value
    return int(value) if -limit < value < limit and value == int(value) else value


def _map_entries(value: Any) -> list[dict[str, Any]]:
    pairs = value.items() if isinstance(value, Mapping) else value
    if not all(isinstance(pair, (tuple, list, dict)) for pair in pairs):
        raise TypeError
    # Libraries without a map type represent an entry as a struct of key and value.
    return [pair if isinstance(pair, dict) else dict(zip(("key", "value"), pair, strict=True)) for pair in pairs]


def _pack_decimals(field: Field, values: Sequence[Any]) -> bytes:
    precision, scale, width = field.decimal_parameters()
    context = decimal.Context(prec=precision, traps=[decimal.Inexact, decimal.InvalidOperation])
    unit = decimal.Decimal(f"1E{-scale}")
    data = bytearray()
    for value in values:
        exact = context.quantize(decimal.Decimal(str(value)), unit)
        data += int(context.scaleb(exact, scale)).to_bytes(width, "little", signed=True)
    return bytes(data)


def _add_offsets(offsets: list[int], out: Array) -> None:
    if offsets[-1] >= 2**31:
        raise _BadValue(0, "the column exceeds 2 GiB; send fewer rows at a time")
    out.add_buffer(struct.pack(f"={len(offsets)}i", *offsets))


def unknown_field(name: object, parent: Field) -> str:
    return f"unknown field {name!r}; the fields are {', '.join(child.name for child in parent.children)}"


def _encode_members(field: Field, rows: Sequence[Mapping[str, Any]], out: Array) -> None:
    names = {child.name for child in field.children}
    if not names.issuperset(chain.from_iterable(rows)):
        index, name = next((i, name) for i, row in enumerate(rows) for name in row if name not in names)
        raise _BadValue(index, unknown_field(name, field))
    for i, child in enumerate(field.children):
        name = child.name
        try:
            _encode(child, [row.get(name) for row in rows], out.child(i))
        except _BadValue as bad:
            bad.path = f".{name}{bad.path}"
            raise


def _encode_elements(field: Field, lists: Sequence[Collection[Any]], out: Array) -> None:
    offsets = list(accumulate(map(len, lists), initial=0))
    if field.kind != "+w":
        _add_offsets(offsets, out)
    try:
        _encode(field.children[0], list(chain.from_iterable(lists)), out.child(0))
    except _BadValue as bad:
        owner = bisect_right(offsets, bad.index) - 1
        bad.path = f"[{bad.index - offsets[owner]}]{bad.path}"
        bad.index = owner
        raise
