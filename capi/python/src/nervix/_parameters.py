# SPDX-License-Identifier: Apache-2.0
"""Converts the values of $1, $2 and so on to the JSON that the node reads."""

import base64
import json
import math
from collections.abc import Mapping, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from numbers import Integral, Real
from uuid import UUID

from ._errors import Error
from ._time import from_ns, to_ns


def encode_parameters(values: Sequence[object]) -> bytes | None:
    """Returns a JSON object with the values and their types, or None if there are no values."""
    if isinstance(values, (str, bytes)) or not isinstance(values, Sequence):
        raise TypeError(f"parameters must be a list or tuple, not {type(values).__name__}")
    encoded, types = [], []
    for number, value in enumerate(values, 1):
        string_types: set[str] = set()
        try:
            encoded.append(_to_json(value, string_types).encode())
        except (TypeError, ValueError) as error:
            raise Error("argument.invalid", f"parameter ${number}: {error}") from None
        types.append(string_types.pop() if len(string_types) == 1 else "")
    return b'{"values":[%b],"types":%b}' % (b",".join(encoded), json.dumps(types).encode()) if encoded else None


def _to_json(value: object, string_types: set[str]) -> str:
    """Returns the JSON of a value, and adds the types that the strings of a scalar or list stand for."""

    def string(type_name: str, text: str) -> str:
        string_types.add(type_name)
        return json.dumps(text, ensure_ascii=False)

    match value:
        case None | bool():
            return json.dumps(value)
        case str() | UUID():
            return string("STRING", value if isinstance(value, str) else str(value))
        case Integral():
            return str(int(value))
        case Decimal() if value.is_finite():
            return f"{value:f}"
        case Real() | Decimal():
            number = float(value)
            if not math.isfinite(number):
                return string("F64", json.dumps(number))
            if number != value:
                raise ValueError(f"a float cannot hold this {type(value).__name__}; convert it to float or Decimal")
            return json.dumps(number)
        case bytes() | bytearray() | memoryview():
            return string("BYTES", base64.b64encode(value).decode())
        case datetime():
            seconds, nanoseconds = divmod(to_ns(value), 10**9)
            return string("DATETIME", f"{from_ns(seconds * 10**9):%Y-%m-%dT%H:%M:%S}.{nanoseconds:09}Z")
        case date():
            return string("DATE", str(value))
        case time(tzinfo=None):
            return string("TIME", str(value))
        case timedelta():
            text = f"{value.days} days {value.seconds} seconds {value.microseconds} microseconds"
            nanoseconds = getattr(value, "nanoseconds", 0)  # of pandas
            return string("INTERVAL", f"{text} {nanoseconds} nanoseconds" if nanoseconds else text)
        case Mapping():
            members = (f"{_to_json(str(key), set())}:{_to_json(item, set())}" for key, item in value.items())
            return "{" + ",".join(members) + "}"
        case Sequence():
            return "[" + ",".join(_to_json(item, string_types) for item in value) + "]"
    raise TypeError(f"the type {type(value).__name__} is not supported")
