# SPDX-License-Identifier: Apache-2.0
"""Writes the expected values of the builtin functions, without asking Nervix.

    pip install duckdb && python expected.py > expected.ndjson

DuckDB answers where its function means what ours does, Python elsewhere. Where NSPL departs from both, the rule is spelled out in the call.
"""

import decimal
import itertools
import json
import math
import operator
import platform
import random
import re
import struct
from collections.abc import Callable
from typing import Any

import duckdb

Column = tuple[str, list[Any]]
"""A type of NSPL and values to try."""

MOST_CASES = 120
INVALID, OVERFLOW = {"fails": "invalid_argument"}, {"fails": "overflow"}
INTEGERS = [sign + str(bits) for bits in (8, 16, 32, 64) for sign in "UI"]
decimal.getcontext().prec = 2000


def strings(*values: str | None) -> Column:
    return "STRING", list(values)


def bounds(kind: str) -> tuple[int, int]:
    size = 1 << int(kind[1:])
    return (0, size - 1) if kind[0] == "U" else (-size // 2, size // 2 - 1)


def integers(kind: str) -> Column:
    low, high = bounds(kind)
    return kind, sorted({low, max(low, -1), 0, 1, 45, high})


def fitted(value: Any, kind: str) -> Any:
    """A computed value as one of its type, or the failure of NSPL."""
    if value is None or isinstance(value, dict):
        return value
    if kind in INTEGERS:
        return int(value) if bounds(kind)[0] <= value <= bounds(kind)[1] else OVERFLOW
    return struct.unpack("f", struct.pack("f", value))[0] if kind == "F32" else value


def write(names: str, source: str, answer: Callable[..., Any], result: str, columns: tuple[Column, ...], tolerance: float = 0) -> None:
    rows = list(itertools.product(*(values for _, values in columns)))
    if len(rows) > MOST_CASES:
        rows = random.Random(names).sample(rows, MOST_CASES)
    cases = [[repr(v) if type(v) in (int, float) else v for v in (*row, fitted(answer(*row), result))] for row in rows]
    for name in names.split("|"):
        line = {"function": name, "source": source, "types": [kind for kind, _ in columns] + [result], "tolerance": tolerance, "cases": cases}
        print(json.dumps(line, ensure_ascii=False, separators=(",", ":")))


def duck(names: str, result: str, *columns: Column, sql: str = "") -> None:
    """Asks DuckDB: its function of the first name, or sql over the arguments a, b and c."""
    letters = "abc"[: len(columns)]
    sql = sql or f'"{names.split("|")[0]}"({", ".join(letters)})'
    kinds = {"STRING": "VARCHAR", "I64": "INTEGER", "F64": "DOUBLE", "VEC": "VARCHAR[]"}
    source = ", ".join(f"?::{kinds[kind]} AS {letter}" for (kind, _), letter in zip(columns, letters))

    def answer(*row: Any) -> Any:
        return duckdb.execute(f"SELECT {sql} FROM (SELECT {source})", [repr(v) if isinstance(v, float) else v for v in row]).fetchall()[0][0]

    write(names, f"DuckDB {duckdb.__version__}", answer, result, columns)


def python(names: str, function: Callable[..., Any], result: str, *columns: Column, tolerance: float = 0, finite: bool = True) -> None:
    """Asks Python. A null gives null; an exception is an invalid argument, and so is a result that should be finite and is not."""

    def answer(*row: Any) -> Any:
        try:
            value = None if None in row else function(*row)
        except (ValueError, ArithmeticError, re.error):
            return INVALID
        return INVALID if finite and isinstance(value, float) and not math.isfinite(value) else value

    write(names, f"Python {platform.python_version()}", answer, result, columns, tolerance)


TEXTS = strings(None, "", "a", "aaa", "a,b,,c,", "the weather in Köln", "aß€𝄞a", "x\ny")
WORDS = strings(*TEXTS[1], "ΟΔΟΣ ΩΣ", "İSTANBUL", "ßﬁ ŉ", "o'CLOCK 2ND x_y", " \t a b\u2003\n", "\u00a0\u0085", "\u212b", "\u1112\u1161\u11ab")
PARTS = strings(None, "", "a", "aa", ",", "€𝄞", "ln")
COUNTS: Column = "I64", [None, -30, -2, 0, 1, 2, 4, 8, 17, 30]
EDGES: Column = "F64", [None, 0.0, -0.0, 1.0, -2.5, math.inf, -math.inf, math.nan]
REALS: Column = "F64", [*EDGES[1], -1.0, -0.3, 0.125, 0.5, 2.675, 10.0, 1250.0, 709.7, 710.0, 0.9999999999, 1.0000000001, 1e-9, 1e22, 1e-310, 1.7e308]
SINGLES: Column = "F32", [*EDGES[1], -0.125, fitted(0.1, "F32"), 8388607.5]


def nulls() -> None:
    for column in (strings(None, "", "a", "é"), ("I64", [None, -1, 0, 7]), ("F64", [None, 1.0, -math.inf, 2.5])):
        for name in ("coalesce", "nullif", "greatest", "least"):
            duck(name, column[0], column, column, sql=f"{name}(a, b)")
        duck("is_null", "BOOL", column, sql="a IS NULL")
        duck("leak_sensitive", column[0], column, sql="a")
    for column in (PARTS, COUNTS, EDGES):
        python("clamp", lambda x, low, high: min(max(x, low), high) if low <= high else INVALID, column[0], column, column, column, finite=False)


def text() -> None:
    for names, function in {"lower": str.lower, "upper": str.upper, "trim|btrim": str.strip, "ltrim": str.lstrip, "rtrim": str.rstrip}.items():
        python(names, function, "STRING", WORDS)
    python("initcap", lambda s: re.sub(r"[^\W_]+", lambda m: m[0][0].upper() + m[0].lower()[len(m[0][0].lower()) :], s), "STRING", WORDS)
    python("reverse", lambda s: s[::-1], "STRING", WORDS)
    duck("normalize_nfc", "STRING", strings(*WORDS[1], "e\u0301", "q\u0307\u0323"), sql="nfc_normalize(a)")
    duck("md5", "STRING", WORDS)
    duck("octet_length", "I64", WORDS, sql="strlen(a)")
    for names in ("length|char_length", "bit_length", "ascii"):
        duck(names, "I64", WORDS)
    for name in ("left", "right", "repeat"):
        duck(name, "STRING", TEXTS, COUNTS)
    python("substr|substring", lambda s, at: s[max(at - 1, 0) :], "STRING", TEXTS, COUNTS)
    python("substr", lambda s, at, n: s[max(at - 1, 0) :][: max(n, 0)], "STRING", TEXTS, COUNTS, COUNTS)
    duck("concat", "STRING", TEXTS, PARTS)
    duck("concat_ws", "STRING", PARTS, PARTS, PARTS)
    python("replace", str.replace, "STRING", TEXTS, PARTS, PARTS)
    duck("translate", "STRING", TEXTS, PARTS, PARTS)
    for name in ("lpad", "rpad"):
        duck(name, "STRING", TEXTS, COUNTS, strings(None, "0", "€𝄞-"))
        python(name, lambda s, n, _: s[: max(n, 0)], "STRING", strings("abc"), COUNTS, strings(""))
    python("split", lambda s, d: s.split(d) if d else [s], "VEC", TEXTS, PARTS)
    python("split_part", lambda s, d, n: dict(enumerate(s.split(d) if d else [s], 1)).get(n, ""), "STRING", TEXTS, PARTS, ("I64", [-1, 0, 1, 2, 4]))
    lists: Column = "VEC", [None, [], [""], ["a"], ["€", "ln"], ["", "b", ""]]
    python("join", lambda items, between: between.join(items), "STRING", lists, PARTS)
    python("contains_any", lambda s, items: any(item in s for item in items), "BOOL", TEXTS, lists)


def patterns() -> None:
    duck("strpos", "I64", TEXTS, PARTS)
    for name in ("contains", "starts_with", "ends_with"):
        duck(name, "BOOL", TEXTS, PARTS)
    for name in ("like", "ilike"):
        sql = f"a {name} b ESCAPE '\\'"
        duck(name, "BOOL", TEXTS, strings(None, "", "%", "_", "a%", "%a", "%%a_", "x_y", "%€_a", "%KÖLN", "%the%e_ %", "%,%,", "_%_", "A%A"), sql=sql)
        duck(name, "BOOL", strings("5%", "55", "a_b", "a\\b", "axb"), strings("5\\%", "%\\_%", "a\\\\b", "\\a%"), sql=sql)
    regular = strings(None, "", "a|aa", "^a+?", "(a)|(,)", r"(?P<w>\w+) (\w+)", "x.y", "(?i)kÖ", "[^a]$", "a*")
    duck("regexp_like", "BOOL", TEXTS, regular, sql="regexp_matches(a, b)")
    duck("regexp_substr", "STRING", TEXTS, regular, sql="CASE WHEN regexp_matches(a, b) THEN regexp_extract(a, b) END")
    for ours, theirs in (("-", "-"), ("<$0$$>", r"<\0$>")):
        duck("regexp_replace", "STRING", TEXTS, regular, strings(ours), sql=f"regexp_replace(a, b, '{theirs}', 'g')")
    duck("regexp_replace", "STRING", TEXTS, strings(r"(?P<w>\w+)( |,)"), strings("$2${w}x$7"), sql=r"regexp_replace(a, b, '\2\1x', 'g')")

    def group(s: str, pattern: str, n: int) -> str | None:
        match = re.search(pattern, s)
        return match[n] if match and 0 <= n <= match.re.groups else None

    python("regexp_extract", group, "STRING", TEXTS, strings("(a)|(e)", "(x*)(.)", "("), ("I64", [-1, 0, 1, 2, 3]))


def rounded(mode: str) -> Callable[..., Any]:
    return lambda x, places=0: type(x)(decimal.Decimal(x).quantize(decimal.Decimal(1).scaleb(-places), mode))


def numbers() -> None:
    for column in (REALS, SINGLES, *map(integers, INTEGERS)):
        python("abs", abs, column[0], column, finite=False)
        python("sign", lambda x: x if x == 0 or x != x else math.copysign(1, x), column[0], column)
        for names, mode in {"ceil|ceiling": "CEILING", "floor": "FLOOR", "trunc": "DOWN", "round": "HALF_UP"}.items():
            python(names, rounded("ROUND_" + mode), column[0], column)
        python("round", rounded(decimal.ROUND_HALF_UP), column[0], column, ("I64", [-308, -19, -2, -1, 2]))
    for column in (EDGES, SINGLES):
        for name, test in {"is_nan": math.isnan, "is_finite": math.isfinite, "is_infinite": math.isinf}.items():
            python(name, test, "BOOL", column)
    for column in (REALS, SINGLES, integers("I8"), integers("U64")):
        for name in ("sqrt", "degrees", "radians"):
            python(name, getattr(math, name), "F64", column)
        for name in ("acos", "asin", "atan", "cos", "sin", "tan", "exp", "ln", "log", "log2"):
            python(name, getattr(math, {"ln": "log", "log": "log10"}.get(name, name)), "F64", column, tolerance=1e-14)
    python("log", math.log10, "F64", ("F64", [float(f"1e{n}") for n in range(-50, 51)]))
    for pair in ((EDGES, EDGES), (REALS, REALS), (integers("U64"), SINGLES), (("F64", [1.000001]), integers("I16"))):
        python("pow|power", math.pow, "F64", *pair, tolerance=1e-12)
        python("atan2", math.atan2, "F64", *pair, tolerance=1e-14)
        python("log", lambda base, x: math.log(x) / (math.log(base) if base else -math.inf), "F64", *pair, tolerance=1e-14)


def bits(kind: str) -> None:
    column, width = integers(kind), int(kind[1:])
    for name, function in {"and": operator.and_, "or": operator.or_, "xor": operator.xor}.items():
        python("bitwise_" + name, function, kind, column, column)
    python("bitwise_not", lambda x: sum(bounds(kind)) - x, kind, column)
    python("bit_count", lambda x: (x % 2**width).bit_count(), "I64", column)
    python("to_hex", lambda x: f"{x % 2**width:x}", "STRING", column)
    for name, function in {"shift_left": operator.lshift, "shift_right": operator.rshift}.items():
        python(name, function, kind, column, ("I16", [-1, 0, 1, width - 1, width, 200]))


if __name__ == "__main__":
    nulls()
    text()
    patterns()
    numbers()
    for integer in INTEGERS:
        bits(integer)
