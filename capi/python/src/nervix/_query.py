# SPDX-License-Identifier: Apache-2.0
"""Restores the types of a query's result, which the node returns as JSON."""

import base64
import json
import re
from collections import deque
from typing import Any

from ._arrow import NUMBERS, Array, Field, Schema
from ._batch import Table
from ._encode import encode
from ._errors import Error
from ._warnings import ResultWarning

_TYPE_TOKEN = re.compile(r'"[^"]*"|\w+|[)>]')
_DATE_LENGTH = len("2026-03-01")
_SCALAR_KINDS = {"BOOL": "b", "STRING": "u", "BYTES": "z", **{name: kind for kind, (name, _) in NUMBERS.items()}}


class QueryResult(Table):
    """The rows of a query. A sensitive column holds the string "<masked>".

    Attributes:
        omitted: The number of rows beyond the node's limit for one result.
        warnings: What may be wrong with the tables and views that the query has read.
    """

    warnings: tuple[ResultWarning, ...] = ()

    def __init__(self, response: str, *, native_dates: bool = False) -> None:
        # Numbers stay text until their type is known, which keeps decimals exact.
        data = json.loads(response or "{}", parse_float=str, parse_int=str)
        if not isinstance(data, dict) or not data.keys() >= {"columns", "rows", "omitted"}:
            raise Error("argument.invalid", "the statement was executed, but is not a SELECT; use execute()")
        rows = data["rows"]
        fields = []
        for column in data["columns"]:
            masked = rows and rows[0].get(column["name"]) == "<masked>"
            tokens = _TYPE_TOKEN.findall("STRING" if masked else column["type"])
            field = _parse_type(column["name"], deque(tokens))
            if native_dates and column.get("date") and not masked:
                field = Field(field.name, "tdD")
            fields.append(_widen_dates(field, [row.get(field.name) for row in rows]))
        self._schema = Field("", "+s", nullable=False, children=tuple(fields))
        self._rows = [_from_json(self._schema, row) for row in rows]
        self.omitted = int(data["omitted"])

    def _export(self, schema: Schema, array: Array) -> None:
        self._schema.write(schema)
        encode(self._schema, self._rows, array)

    def __len__(self) -> int:
        return len(self._rows)


def _widen_dates(field: Field, values: list[Any]) -> Field:
    """Returns a type that holds the values. The node declares a DATE in nanoseconds, which end in 2262."""
    values = [value for value in values if value is not None]
    match field.kind:
        case "tsn" if any(map(_is_far_date, values)):
            return field._replace(kind="tsu")
        case "+s":
            members = (_widen_dates(child, [value.get(child.name) for value in values]) for child in field.children)
            return field._replace(children=tuple(members))
        case "+m":
            items = [{"value": item} for value in values for item in value.values()]
        case "+l" | "+w":
            items = [item for value in values for item in value]
        case _:
            return field
    return field._replace(children=(_widen_dates(field.children[0], items),))


def _is_far_date(text: str) -> bool:
    """Reports whether a time is outside the range of timestamps, so that it must be a DATE."""
    return not "1677-09-21T00:12" <= text < "2262-04-12"


def _parse_type(name: str, tokens: deque[str]) -> Field:
    """Consumes one NSPL type. The tokens omit commas and opening brackets."""
    word = tokens.popleft()
    if word in _SCALAR_KINDS:
        return Field(name, _SCALAR_KINDS[word])
    match word:
        case "DATETIME":
            return Field(name, "tsn", "+00:00")
        case "TIME" | "INTERVAL":
            return Field(name, "u")
        case "DECIMAL":
            field = Field(name, "d", f"{tokens.popleft()},{tokens.popleft()}")
        case "VEC" | "LIST":
            item = _parse_type("item", tokens)._replace(nullable=word == "LIST")
            field = Field(name, "+l", children=(item,))
        case "ARRAY":
            field = _parse_type("item", tokens)
            lengths = []
            while tokens[0] != ">":
                lengths.append(tokens.popleft())
            for length in reversed(lengths):
                field = Field(name, "+w", length, children=(field._replace(name="item", nullable=False),))
        case "MAP":
            key = _parse_type("key", tokens)._replace(nullable=False)
            entries = Field("entries", "+s", nullable=False, children=(key, _parse_type("value", tokens)))
            field = Field(name, "+m", children=(entries,))
        case "STRUCT":
            members = []
            while tokens[0] != ")":
                member = tokens.popleft().strip('"')
                members.append(_parse_type(member, tokens))
            field = Field(name, "+s", children=tuple(members))
        case _:
            raise Error("session.violated", f"column {name!r} has the unknown type {word}; upgrade the nervix package")
    tokens.popleft()  # the closing bracket
    return field


def _from_json(field: Field, value: Any) -> Any:
    if value is None:
        return None
    match field.kind:
        case "f" | "g":
            return float(value)
        case "tdD" | "tsu":
            return value[:_DATE_LENGTH]
        case "z":
            return base64.b64decode(value)
        case "+s":
            return {child.name: _from_json(child, value.get(child.name)) for child in field.children}
        case "+m":
            return {key: _from_json(field.children[0].children[1], item) for key, item in value.items()}
        case "+l" | "+w":
            return [_from_json(field.children[0], item) for item in value]
    return int(value) if field.kind in NUMBERS else value
