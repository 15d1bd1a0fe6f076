# SPDX-License-Identifier: Apache-2.0
"""Writes expected values of the date and time functions, computed by Python and DuckDB.

    pip install duckdb && python datetime_cases.py > datetime.ndjson

Each line is an expression over the DATETIME fields a and b and the STRING field s, with rows of
[a, b, s, result]. Instants are nanoseconds, written as strings.
"""

import calendar
import json
import random
import zoneinfo
from datetime import UTC, datetime, timedelta

import duckdb

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
MICRO = timedelta(microseconds=1)
# Clock changes: ordinary ones, at midnight, by half an hour, by a whole day, and far ahead.
CHANGES = {
    "UTC": ["2024-02-29T00:00", "2021-01-01T00:00", "1970-01-01T00:00"],
    "America/New_York": ["2024-03-10T07:00", "2024-11-03T06:00", "2100-11-07T06:00"],
    "America/Sao_Paulo": ["2017-10-15T03:00", "2018-02-18T02:00"],
    "America/Havana": ["2020-11-01T05:00"],
    "Australia/Lord_Howe": ["2024-04-06T15:00", "2024-10-05T15:30"],
    "Pacific/Apia": ["2011-12-30T10:00"],
}
PARTS = {"year": "year", "quarter": "quarter", "month": "month", "day": "day", "hour": "hour", "minute": "minute",
         "second": "second", "day_of_week": "dow", "day_of_year": "doy", "iso_year": "isoyear", "iso_week": "week",
         "iso_day_of_week": "isodow"}
UNITS = {
    "minute": lambda t: t.timetuple()[:5], "hour": lambda t: t.timetuple()[:4], "day": lambda t: t.date(),
    "week": lambda t: t.isocalendar()[:2], "month": lambda t: (t.year, t.month),
    "quarter": lambda t: (t.year, (t.month - 1) // 3), "year": lambda t: t.year,
}


def cell(v):
    if isinstance(v, datetime):
        v = (v.replace(tzinfo=v.tzinfo or UTC) - EPOCH) // MICRO * 1000
    return None if v is None else str(v)


def emit(expression, rows):
    print(json.dumps({"expr": expression, "rows": [[cell(v) for v in row] for row in rows]}, separators=(",", ":")))


def unary(expression, times, function):
    emit(expression, [(t, None, None, function(t)) for t in times])


def sql(query, *times):
    return duckdb.execute("select " + query, [t.replace(tzinfo=None) for t in times]).fetchone()[0]


def trunc(t, zone, key):
    """Steps back for as long as the local clock stays in the unit."""
    t = t.replace(second=0, microsecond=0)
    for step in timedelta(minutes=13), timedelta(minutes=1):
        while key((t - step).astimezone(zone)) == key(t.astimezone(zone)):
            t -= step
    return t


def add_months(t, n):
    year, month = divmod(t.year * 12 + t.month - 1 + n, 12)
    return t.replace(year, month + 1, min(t.day, calendar.monthrange(year, month + 1)[1]), fold=0)


def days_between(a, b, zone):
    """Counts how often a local day can be added to a without passing b."""
    sign, n = (1 if b > a else -1), 0
    while (b - (a.astimezone(zone) + timedelta(days=n + sign)).astimezone(UTC)) * sign >= timedelta(0):
        n += sign
    return n


def main():
    random.seed(1)
    spread = [EPOCH + random.randrange(-4 * 10**15, 4 * 10**15) * MICRO for _ in range(8)]
    spread += [datetime(2021, 1, 3, tzinfo=UTC), datetime(2024, 12, 31, 12, tzinfo=UTC)]
    pairs = list(zip(spread, spread[1:]))
    for ours, theirs in PARTS.items():
        unary(f"date_part('{ours}', a)", spread, lambda t: sql(f"date_part('{theirs}', ?)", t))
    for unit in ["millisecond", "second", *UNITS]:
        unary(f"date_add('{unit}', -13, a)", spread, lambda t: sql(f"? - interval 13 {unit}", t))
        emit(f"date_diff('{unit}', a, b)", [(a, b, None, sql(f"date_sub('{unit}', ?, ?)", a, b)) for a, b in pairs])
    emit("date_bin('minute', 7, a, b)", [(a, b, None, sql("time_bucket(interval 7 minute, ?, ?)", a, b)) for a, b in pairs])
    unary("to_unix('millisecond', a)", spread, lambda t: (t - EPOCH) // timedelta(milliseconds=1))
    for form in ["%d/%b/%Y:%H:%M:%S %z", "%A, %B %d %Y %I:%M %p", "%Y%j", "%G-W%V-%u %H", "%G %V %a", "%Y%m%d%H%M%S.%f"]:
        texts = [t.astimezone(datetime.strptime("-0330", "%z").tzinfo).strftime(form) for t in spread]
        emit(f"parse_datetime('{form}', s)", [(None, None, s, datetime.strptime(s, form)) for s in texts])
    form = "%b %B %e %j %a %A %u %w %G %V %I %p %R %% %-m %-d %-j %-V %-H %-I %-M %-S%n%t"
    unary(f"format_datetime('{form}%6f', a)", spread, lambda t: t.strftime(form + "%f"))

    for name, changes in CHANGES.items():
        zone = zoneinfo.ZoneInfo(name)
        near = [datetime.fromisoformat(c + "Z") + timedelta(seconds=s) for c in changes for s in (-1, 0, 1234, 40000)]
        unary(f"format_datetime('%F %T %z %Z', a, '{name}')", near, lambda t: t.astimezone(zone).strftime("%F %T %z %Z"))
        for unit, key in UNITS.items():
            unary(f"date_trunc('{unit}', a, '{name}')", near, lambda t: trunc(t, zone, key))
        for n in 1, -1:
            starts = [t - timedelta(days=n) for t in near]
            unary(f"date_add('day', {n}, a, '{name}')", starts, lambda t: t.astimezone(zone) + timedelta(days=n))
            if name != "Pacific/Apia":  # a missing date has no agreed count
                ends = [(a, a + timedelta(minutes=n * m)) for a in starts for m in (1420, 1450)]
                emit(f"date_diff('day', a, b, '{name}')", [(a, b, None, days_between(a, b, zone)) for a, b in ends])
        unary(f"date_add('month', 2, a, '{name}')", near, lambda t: add_months(t.astimezone(zone), 2))
        walls = [t.astimezone(zone) + timedelta(minutes=1) for t in near]
        choices = {"earlier": min, "later": max, "compatible": lambda x, _: x,
                   "reject": lambda x, y: x if x == y else "invalid_argument"}
        for choice, pick in choices.items():
            emit(f"parse_datetime('%F %T', s, '{name}', '{choice}')",
                 [(None, None, w.strftime("%F %T"), pick(*(w.replace(fold=f).astimezone(UTC) for f in (0, 1)))) for w in walls])


main()
