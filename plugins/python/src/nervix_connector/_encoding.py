# SPDX-License-Identifier: Apache-2.0
"""The JSON of rows."""

import base64
import datetime
import decimal
import json
import uuid
from collections.abc import Mapping


def _convert(value: object) -> object:
    match value:
        case datetime.datetime() if value.tzinfo is None:
            return value.isoformat() + "Z"
        case datetime.date() | datetime.time():
            return value.isoformat()
        case decimal.Decimal():
            return format(value, "f")
        case uuid.UUID():
            return str(value)
        case bytes() | bytearray() | memoryview():
            return base64.b64encode(value).decode()
        case Mapping():
            return dict(value)
    raise TypeError(f"a row has a value of type {type(value).__name__}; convert it to text, a number, a list or a dict")


to_json = json.JSONEncoder(separators=(",", ":"), default=_convert).encode
