# SPDX-License-Identifier: Apache-2.0
"""Writes, parameters, streamed results and subscriptions with a snapshot."""

import math
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from fractions import Fraction

import pyarrow
from conftest import fails

import nervix


def test_parameters(connection: nervix.Connection) -> None:
    midnight = datetime(2026, 3, 1, tzinfo=UTC)
    for kind, *values in (
        ("UBIGINT", 2**64 - 1),
        ("DOUBLE", 0.1 + 0.2),
        ("DOUBLE", -math.inf),
        ("DECIMAL(30, 2)", Decimal("12345678901234567890123.45")),
        ("TEXT", "it's \0 $1 é"),
        ("TEXT", None),
        ("BLOB[]", [b"\0\xff"]),
        ("STRUCT(ok BOOLEAN)", {"ok": True}),
        ("TIMESTAMPTZ", midnight + timedelta(microseconds=1)),
        ("TIME", time(1, 2, 3, 4)),
        ("DATE", date(2026, 3, 1), midnight),
        ("INTERVAL", timedelta(1, 2, 3), (0, 1, 2_000_003_000)),
    ):
        with connection.stream(f"SELECT $1::{kind} AS v", values[:1]) as result:
            assert [row["v"] for batch in result for row in batch] == values[-1:], kind
    with fails("argument.invalid", r"parameter \$2"):
        connection.query("SELECT $1, $2", [1, midnight.replace(tzinfo=None)])


def test_parameters_keep_their_values(connection: nervix.Connection) -> None:
    noon = datetime(2026, 3, 1, 12, tzinfo=UTC)
    numbers = (1.602176634e-19, 1e300, 0.1 + 0.2, 2**64, Decimal("0.123456789012345678901234567891"), -math.inf)
    for value in (*numbers, "007", b"\0\xff", noon, time(1, 2, 3, 4), True, [1, None], [b"\xff"], [noon], None):
        for statement in (
            "SELECT $1 AS v",
            "SELECT * FROM (VALUES ($1)) t(v)",
            "SELECT COALESCE(NULL, $1) AS v",
            "SELECT $1 AS v UNION SELECT $1",
        ):
            with connection.stream(statement, [value]) as result:
                (got,) = [row["v"] for batch in result for row in batch]
            assert (float(got) if isinstance(value, float) else got) == value, statement
    assert connection.query("SELECT 2 * $1 AS v", [1e-19]).to_pylist() == [{"v": 2e-19}]
    assert connection.query("SELECT DATE '2026-03-01' < $1 AS v", [noon]).to_pylist() == [{"v": True}]
    with fails("sql.type", "expected BYTES"):
        connection.query("SELECT $1::BLOB", ["text"])
    with fails("argument.invalid", "Fraction"):
        connection.query("SELECT $1", [Fraction(1, 3)])


def test_writes_and_streams(connection: nervix.Connection) -> None:
    connection.execute("CREATE TABLE t (id BIGINT PRIMARY KEY)")
    connection.execute("START")
    assert connection.execute("INSERT INTO t SELECT unnest($1::BIGINT[])", [range(12_000)]).affected == 12_000
    with connection.stream("SELECT * FROM t") as result:
        table = pyarrow.Table.from_batches(map(pyarrow.record_batch, result), pyarrow.schema(result))
    assert table.num_rows == 12_000
    with connection.subscribe("t", where="id = 7", snapshot=True) as subscription:
        assert connection.query("DELETE FROM t WHERE id = $1 RETURNING id", [7]).to_pylist() == [{"id": 7}]
        operations = (row["_op"] for batch in subscription for row in batch)
        assert [next(operations) for _ in range(4)] == ["insert", "commit", "delete", "commit"]


def test_append_applies_defaults(connection: nervix.Connection, domain: str) -> None:
    connection.execute("CREATE TABLE t (id INTEGER, status TEXT NOT NULL DEFAULT 'new')")
    connection.execute("START")
    assert connection.append("t", [{"id": 1}]) == 1
    assert connection.append("T", iter([{"id": 2}])) == 1
    assert connection.append("public.t", pyarrow.table({"id": [3]})) == 1
    assert connection.query("FROM t ORDER BY id").to_pylist() == [{"id": i, "status": "new"} for i in (1, 2, 3)]
    with fails("query.relation"):
        connection.append("t (id) TO STDOUT --", [])
    with fails("batch.invalid", "typo"):
        connection.append("t", [{"id": 4, "typo": 1}])


def test_append(connection: nervix.Connection, domain: str) -> None:
    connection.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, total NUMERIC, due DATE, note TEXT)")
    connection.execute("START")
    last = date(9999, 12, 31)
    table = pyarrow.table({"due": [last, None], "id": [1, 2], "total": [Decimal("1.25"), Decimal("-3.00")]})
    assert connection.append("t", table) == 2
    assert connection.append("t", [{"id": 3, "due": last, "note": "x"}]) == 1
    assert connection.append("t", []) == 0
    with fails("write.duplicate") as caught:
        connection.append("t", [{"id": 4}, {"id": 1}])
    assert caught.value.sqlstate == "23505"
    with fails("batch.invalid", "column id"):
        connection.append("t", pyarrow.concat_tables([pyarrow.table({"id": [5]}), pyarrow.table({"id": [2**40]})]))
    with nervix.connect(domain=domain, dates="native") as native, native.stream("FROM t ORDER BY id") as result:
        assert [tuple(row.values()) for batch in result for row in batch] == [
            (1, Decimal("1.25"), last, None),
            (2, -3, None, None),
            (3, None, last, "x"),
        ]


def test_query_returns_far_dates(connection: nervix.Connection, domain: str) -> None:
    days = [date.min, None, date.max]
    query = "SELECT unnest($1::DATE[]) AS day"
    midnights = [day and datetime.combine(day, time(), UTC) for day in days]
    assert [row["day"] for row in connection.query(query, [days])] == midnights
    nested = "SELECT $1::DATE[] AS l, {d: $2::DATE} AS s, MAP {'k': $2::DATE} AS m"
    want = {"l": midnights, "s": {"d": midnights[-1]}, "m": {"k": midnights[-1]}}
    assert connection.query(nested, [days, date.max]).to_pylist() == [want]
    with nervix.connect(domain=domain, dates="native") as native:
        assert [row["day"] for row in native.query(query, [days])] == days


def test_append_names_columns_like_sql(connection: nervix.Connection) -> None:
    connection.execute("CREATE TABLE t (UserId INTEGER, doc JSON)")
    connection.execute("START")
    for rows in ([{"UserId": 1}], iter([{"USERID": 2}]), pyarrow.table({"UserId": [3]})):
        connection.append("t", rows)
    assert [row["userid"] for row in connection.query("FROM t ORDER BY 1")] == [1, 2, 3]
    with fails("batch.invalid", "UserId"):
        connection.append("t", [{"UserId": 1, "userid": 2}])
    with fails("expr.arguments", "column `doc`") as caught:
        connection.append("t", [{"doc": "{"}])
    assert caught.value.sqlstate == "22000"


def test_append_converts_large_batches(connection: nervix.Connection) -> None:
    connection.execute("CREATE TABLE t (id BIGINT PRIMARY KEY, doc JSON, pair BIGINT[2] CHECK (pair[1] = id))")
    connection.execute("START")
    rows = [{"id": i, "doc": str(i) if i % 7 else None, "pair": [i, 0]} for i in range(9000)]
    with fails("write.duplicate"):
        connection.append("t", [*rows, rows[0]])
    assert connection.append("t", rows) == len(rows)
    assert connection.query("SELECT id, doc::TEXT AS doc, pair FROM t ORDER BY id").to_pylist() == rows
