# SPDX-License-Identifier: Apache-2.0
"""Converts Arrow arrays to Python values.

Besides the types of Nervix, it reads those that other libraries export, so that a send can convert them.
`start` is a logical index, and `first` is a physical one that includes the array's offset.
"""

import struct
from ctypes import string_at
from decimal import Decimal
from itertools import pairwise
from typing import Any

from ._arrow import NUMBERS, TIME_UNITS, Array, Field
from ._errors import invalid_batch
from ._time import date_from_ns, from_ns, time_from_us


def decode(field: Field, array: Array, start: int, count: int, *, for_send: bool = False) -> list[Any]:
    """Returns count values. With for_send, times stay nanoseconds and maps stay lists of pairs."""
    if count == 0 or field.kind == "n":
        return [None] * count
    first = array.offset + start
    flags = validity(array, first, count)
    if field.dictionary:
        return _dictionary_values(field, field.dictionary, array, first, flags)
    if field.children:
        values = _nested(field, array, first, count, for_send)
    else:
        values = _scalars(field, array, first, flags)
    # The memory of a null is undefined, so nulls are removed before any conversion that can fail.
    if "0" in flags:
        values = [value if flag == "1" else None for value, flag in zip(values, flags, strict=True)]
    if field.kind in ("u", "U", "vu"):
        return [None if value is None else value.decode(errors="surrogateescape") for value in values]
    if field.kind == "tdD" and not for_send:
        return [None if value is None else date_from_ns(value) for value in values]
    if field.kind in TIME_UNITS and not for_send:
        return [None if value is None else from_ns(value) for value in values]
    if field.kind == "ttu" and not for_send:
        return [None if value is None else time_from_us(value) for value in values]
    return values


def validity(array: Array, first: int, count: int) -> str:
    """Returns "1" for each value and "0" for each null."""
    if not array.null_count or not array.n_buffers or not array.buffers[0]:
        return "1" * count
    return _bits(array, 0, first, count)


def _bytes(array: Array, buffer: int, offset: int, size: int) -> bytes:
    return string_at(array.buffers[buffer] + offset, size) if size > 0 else b""


def _bits(array: Array, buffer: int, first: int, count: int) -> str:
    offset, skipped = divmod(first, 8)
    data = _bytes(array, buffer, offset, (skipped + count + 7) // 8)
    digits = format(int.from_bytes(data, "little"), f"0{8 * len(data)}b")
    return digits[::-1][skipped : skipped + count]


def _numbers(array: Array, code: str, first: int, count: int) -> list[Any]:
    width = struct.calcsize(code)
    return list(struct.unpack(f"={count}{code}", _bytes(array, 1, first * width, count * width)))


def _fixed_width(array: Array, width: int, first: int, count: int) -> list[bytes]:
    data = _bytes(array, 1, first * width, count * width)
    return [data[i * width : (i + 1) * width] for i in range(count)]


def _split(items: bytes | list[Any], offsets: list[int]) -> list[Any]:
    base = offsets[0]
    return [items[low - base : high - base] for low, high in pairwise(offsets)]


def _view(array: Array, view: bytes) -> bytes:
    size, _, buffer, offset = struct.unpack("=4i", view)
    return view[4 : 4 + size] if size <= 12 else _bytes(array, 2 + buffer, offset, size)


def _scalars(field: Field, array: Array, first: int, flags: str) -> list[Any]:
    kind, count = field.kind, len(flags)
    if kind in NUMBERS:
        return _numbers(array, NUMBERS[kind][1], first, count)
    if kind in TIME_UNITS:
        unit = TIME_UNITS[kind]
        return [value * unit for value in _numbers(array, "i" if kind == "tdD" else "q", first, count)]
    match kind:
        case "b":
            return [bit == "1" for bit in _bits(array, 1, first, count)]
        case "u" | "z" | "U" | "Z":
            offsets = _numbers(array, "q" if kind.isupper() else "i", first, count + 1)
            return _split(_bytes(array, 2, offsets[0], offsets[-1] - offsets[0]), offsets)
        case "vu" | "vz":
            views = _fixed_width(array, 16, first, count)
            return [_view(array, view) if flag == "1" else None for view, flag in zip(views, flags, strict=True)]
        case "ttu":
            return _numbers(array, "q", first, count)
        case "ttn":
            return [time_from_us(value // 1000) for value in _numbers(array, "q", first, count)]
        case "tin":
            return [struct.unpack("=iiq", value) for value in _fixed_width(array, 16, first, count)]
        case "w":
            return _fixed_width(array, int(field.parameters), first, count)
        case "d":
            _, scale, width = field.decimal_parameters()
            values = _fixed_width(array, width, first, count)
            # Unlike arithmetic, parsing does not round to the precision of the decimal context.
            return [Decimal(f"{int.from_bytes(value, 'little', signed=True)}E{-scale}") for value in values]
    raise _unsupported(field)


def _nested(field: Field, array: Array, first: int, count: int, for_send: bool) -> list[Any]:
    match field.kind:
        case "+s":
            names = [child.name for child in field.children]
            columns = [decode(f, array.child(i), first, count, for_send=for_send) for i, f in enumerate(field.children)]
            return [dict(zip(names, row, strict=True)) for row in zip(*columns, strict=True)]
        case "+w":
            size = int(field.parameters)
            offsets = [i * size for i in range(first, first + count + 1)]
        case "+l" | "+L" | "+m":
            offsets = _numbers(array, "q" if field.kind == "+L" else "i", first, count + 1)
        case _:
            raise _unsupported(field)
    items = decode(field.children[0], array.child(0), offsets[0], offsets[-1] - offsets[0], for_send=for_send)
    if field.kind != "+m":
        return _split(items, offsets)
    maps = _split([tuple(entry.values()) for entry in items], offsets)
    return maps if for_send else [dict(pairs) for pairs in maps]


def _dictionary_values(field: Field, dictionary: Field, array: Array, first: int, flags: str) -> list[Any]:
    # Many small batches may share one large dictionary, so only the entries in use are decoded.
    numbers = _scalars(field, array, first, flags)
    indices = [index if flag == "1" else None for index, flag in zip(numbers, flags, strict=True)]
    used = {i: decode(dictionary, array.dictionary[0], i, 1, for_send=True)[0] for i in set(indices) if i is not None}
    return [used.get(index) for index in indices]


def _unsupported(field: Field) -> Exception:
    return invalid_batch(f"column {field.name!r} has the unsupported Arrow format {field.kind!r}; cast it first")
