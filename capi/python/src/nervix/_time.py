# SPDX-License-Identifier: Apache-2.0
"""Converts between datetime and nanoseconds since 1970."""

import operator
import re
from datetime import UTC, date, datetime, time, timedelta
from typing import Any, SupportsIndex

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND = timedelta(microseconds=1)
_DAY_NS = 86_400 * 10**9
_RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d)(?:\.(\d{1,9})0*)?(Z|[+-]\d\d:\d\d)")


class Timestamp(datetime):
    """A datetime with the 0 to 999 nanoseconds after its microsecond.

    Sending it keeps the nanoseconds. Comparisons, arithmetic and formatting ignore them.
    """

    nanosecond = 0

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return (*super().__reduce_ex__(protocol), vars(self))


def from_ns(ns: int) -> datetime:
    microseconds, nanosecond = divmod(ns, 1000)
    instant = _EPOCH + _MICROSECOND * microseconds
    if not nanosecond:
        return instant
    precise = Timestamp.combine(instant.date(), instant.timetz())
    precise.nanosecond = nanosecond
    return precise


def to_ns(value: datetime | str | int) -> int:
    """Converts an aware datetime, RFC 3339 text or nanoseconds. Raises TypeError or ValueError."""
    if isinstance(value, datetime):
        if value.utcoffset() is None:
            raise ValueError("the datetime has no time zone")
        # datetime.__sub__ bypasses the arithmetic of pandas, whose Timestamp also has nanosecond.
        ns = datetime.__sub__(value, _EPOCH) // _MICROSECOND * 1000 + getattr(value, "nanosecond", 0)
    elif isinstance(value, str):
        match = _RFC_3339.fullmatch(value.upper())
        if not match:
            raise ValueError("the time is not in RFC 3339 format")
        seconds, fraction, zone = match.groups("")
        whole = datetime.fromisoformat(seconds + zone.replace("Z", "+00:00"))
        ns = (whole - _EPOCH) // _MICROSECOND * 1000 + int(fraction.ljust(9, "0"))
    else:
        ns = operator.index(value)
    if not -(2**63) <= ns < 2**63:
        raise ValueError("the time is outside the years 1677 to 2262")
    return ns


def date_from_ns(ns: int) -> date:
    return _EPOCH.date() + timedelta(ns // _DAY_NS)


def to_days(value: date | str | int) -> int:
    """Converts a date, or a midnight in UTC in any form of to_ns. Raises TypeError or ValueError."""
    if isinstance(value, str) and len(value) == len("2026-03-01"):
        value = date.fromisoformat(value)
    if isinstance(value, date) and not isinstance(value, datetime):
        return (value - _EPOCH.date()).days
    days, rest = divmod(value if isinstance(value, int) else to_ns(value), _DAY_NS)
    if rest:
        raise ValueError("the time is not a midnight")
    return days


def time_from_us(microseconds: int) -> time:
    """Converts a TIME. Python has no 24:00, which becomes 00:00."""
    return (_EPOCH + _MICROSECOND * microseconds).time()


def time_to_us(value: time | int) -> int:
    """Converts a time without a zone, or microseconds since midnight. Raises TypeError or ValueError."""
    if isinstance(value, time) and value.tzinfo is None:
        return (value.hour * 3600 + value.minute * 60 + value.second) * 10**6 + value.microsecond
    if not isinstance(value, int) or not 0 <= value <= 86_400 * 10**6:
        raise ValueError("the value is not a time of day")
    return value


def interval_parts(value: timedelta | tuple[int, int, int]) -> tuple[int, int, int]:
    """Returns the months, days and nanoseconds of an INTERVAL."""
    if isinstance(value, timedelta):
        return 0, value.days, value.seconds * 10**9 + value.microseconds * 1000
    return value
