# SPDX-License-Identifier: Apache-2.0
"""Values through Python objects and through Arrow libraries, with pyarrow as the independent reader."""

import math
import pickle
import random
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal

import duckdb
import polars as pl
import pyarrow as pa
import pytest
from conftest import fails

import nervix

NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)
SAMPLES = {
    **{f"I{bits}": [-(2 ** (bits - 1)), 2 ** (bits - 1) - 1] for bits in (8, 16, 32, 64)},
    **{f"U{bits}": [0, 2**bits - 1] for bits in (8, 16, 32, 64)},
    "F32": [1.5, -math.inf],
    "F64": [0.1, 1e300, math.inf],
    "BOOL": [True, False],
    "STRING": ["", "a\0b", "thé 🍵, longer than a view"],
    "BYTES": [b"", bytes(range(256))],
    "DATETIME": [NOON, NOON.replace(year=1700, microsecond=1)],
    "DECIMAL(38, 10)": [Decimal("-" + "9" * 28 + "." + "9" * 10), Decimal("1E-10")],
    "VEC<STRING>": [[], ["a", "b"]],
    "ARRAY<F32, 2, 3>": [[[1, 2, 3], [4, 5, 6]], [[7, 8, 9], [0, 0, 0]]],
    "LIST<BOOL>": [[], [True, None, False]],
    "MAP(STRING, LIST<DATETIME>)": [{}, {"b": [NOON, None], "a": None}],
    'LIST<STRUCT(sku BYTES, "Unit, (Price)>" DECIMAL(9, 2))>': [
        [None, {"sku": b"x", "Unit, (Price)>": Decimal("1.50")}],
        [{"sku": None, "Unit, (Price)>": None}],
    ],
    "STRUCT(n I8, v VEC<U8>)": [{"n": 1, "v": [2]}, {"n": None, "v": None}],
}
EVERY_TYPE = "id I64, " + ", ".join(f"c{i} {name} OPTIONAL" for i, name in enumerate(SAMPLES))


@pytest.fixture
def rows():
    choose = random.Random(1).choice
    return [{"id": n} | {f"c{i}": choose([*v, None]) for i, v in enumerate(SAMPLES.values())} for n in range(70)]


def read_with_pyarrow(batch):
    table = pa.table(batch)
    table.validate(full=True)
    return table.to_pylist(maps_as_pydicts="strict")


def test_every_type(start, round_trip, rows):
    start(EVERY_TYPE)
    batch = round_trip(rows)
    assert batch.to_pylist() == rows
    assert read_with_pyarrow(batch) == rows
    assert round_trip(batch).to_pylist() == rows
    for table in (
        pa.record_batch(batch).slice(11, 40),
        pa.record_batch(batch).select(batch.column_names[::-1]).to_struct_array().slice(11, 40),
        pl.DataFrame(batch).slice(11, 40),
        duckdb.sql("SELECT * FROM batch WHERE id BETWEEN 11 AND 50 ORDER BY id"),
    ):
        assert round_trip(table).to_pylist() == rows[11:51]


def test_dates_times_and_intervals(start, round_trip):
    start("d DATE, t TIME OPTIONAL, v INTERVAL OPTIONAL")
    midnight = NOON.replace(hour=0)
    rows = [{"d": midnight, "t": time(9, 30, 0, 1), "v": (14, -3, 5)}, {"d": midnight, "t": None, "v": None}]
    batch = round_trip(rows)
    assert batch.to_pylist() == read_with_pyarrow(batch) == rows
    assert round_trip(pa.table(batch)).to_pylist() == rows
    assert round_trip([{"d": midnight, "v": timedelta(days=1, seconds=2)}]).to_pylist()[0]["v"] == (0, 1, 2 * 10**9)


def test_branches_are_slices_of_one_frame(connection, start, rows):
    start(
        EVERY_TYPE,
        "CREATE SCHEMA k (id I64)",
        "CREATE BRANCH b SCHEMA k TTL 1h",
        "CREATE RELAY keyed SCHEMA s BRANCHED BY b",
        "CREATE INGESTOR j FROM CLIENT SCHEMA s TO keyed",
        "CREATE EMITTER f FROM keyed WHERE false TO CLIENT SCHEMA s",
    )
    subscription = connection.subscribe("keyed", by_branch=True)
    connection.produce("j").send(rows)
    frames = []
    for _ in rows:
        batch = subscription.next()
        assert batch.to_pylist() == read_with_pyarrow(batch) == [rows[batch.key["id"]]]
        frames.append(pl.DataFrame(batch))
    expected = pl.DataFrame(pa.Table.from_pylist(rows, pa.schema(batch)))
    assert pl.concat(frames).sort("id").to_dicts() == expected.to_dicts()


def test_subscription_merges_branches(connection, start):
    start(
        "id I64, k STRING",
        "CREATE SCHEMA k (k STRING)",
        "CREATE BRANCH b SCHEMA k TTL 1h",
        "CREATE RELAY keyed SCHEMA s BRANCHED BY b",
        "CREATE INGESTOR j FROM CLIENT SCHEMA s TO keyed",
        "CREATE EMITTER f FROM keyed WHERE false TO CLIENT SCHEMA s",
    )
    keys = 1000
    sent = [{"id": i, "k": str(i % keys)} for i in range(3 * keys)]
    subscription = connection.subscribe("keyed")
    connection.produce("j").send(sent)
    received, batches = [], 0
    while len(received) < len(sent):
        batch = subscription.next(timeout=60)
        assert batch.key is None
        received += read_with_pyarrow(batch)
        batches += 1
    assert batches < keys
    # The sort is stable, so this also compares the order within each branch.
    assert sorted(received, key=lambda row: row["k"]) == sorted(sent, key=lambda row: row["k"])
    with pytest.raises(nervix.Timeout):
        subscription.next(timeout=0)


def test_query_has_every_type(connection, start, round_trip, rows):
    start(EVERY_TYPE, "CREATE MATERIALIZED VIEW v AS SELECT * FROM r")
    empty = connection.query("SELECT * FROM v")
    assert empty.to_pylist() == read_with_pyarrow(empty) == []
    batch = round_trip(rows)
    result = connection.query("SELECT * FROM v ORDER BY id")
    assert result.to_pylist() == read_with_pyarrow(result) == rows
    assert pa.schema(result).types == pa.schema(batch).types


def test_query_reports_truncation(connection, start):
    start("id I64", "CREATE MATERIALIZED VIEW v AS SELECT * FROM r")
    connection.produce("i").send({"id": n} for n in range(10_001))
    with fails("query.truncated"):
        connection.query("SELECT * FROM v")
    assert connection.query("SELECT * FROM v", partial=True).omitted == 1
    with fails("argument.invalid"):
        connection.query("LIST DOMAINS")


def test_sensitive_columns(connection):
    connection.execute("CREATE SCHEMA s (id I64, pin I32 SENSITIVE)")
    connection.execute("CREATE RELAY r SCHEMA s UNBRANCHED")
    connection.execute("CREATE INGESTOR i FROM CLIENT SCHEMA s TO r")
    connection.execute("CREATE MATERIALIZED VIEW v AS SELECT * FROM r")
    connection.execute("START")
    subscription = connection.subscribe("r")
    connection.produce("i").send([{"id": 1, "pin": 1234}])
    batch = subscription.next()
    assert batch.to_pylist() == [{"id": 1, "pin": None}]
    assert pa.table(batch).field("pin").metadata == {b"nervix.withheld": b"true"}
    assert connection.query("SELECT * FROM v").to_pylist() == [{"id": 1, "pin": "<masked>"}]


def test_exports_share_memory_and_outlive_everything(connection, start, round_trip):
    start()
    batch = round_trip([{"id": 7}])
    columns = [pa.record_batch(batch)[0], pa.table(batch)[0].chunk(0), pl.DataFrame(batch)["id"].to_arrow()]
    connection.close()
    del batch
    assert len({column.buffers()[1].address for column in columns}) == 1
    assert columns[0].to_pylist() == [7]


def test_nanoseconds_survive(start, round_trip):
    start("at DATETIME")
    times = [-1, 2**63 - 1, -(2**63)]
    rows = round_trip([{"at": at} for at in [*times, "1970-01-01T01:00:00.000000005+01:00"]]).to_pylist()
    again = round_trip(pickle.loads(pickle.dumps(rows)))
    assert pa.table(again)[0].cast("int64").to_pylist() == [*times, 5]


def test_arrow_columns_are_converted(start, round_trip):
    start("n I64 OPTIONAL, s STRING OPTIONAL, at DATETIME OPTIONAL, d DECIMAL(6, 2) OPTIONAL, x F64 OPTIONAL")
    for name, column, expected in [
        ("n", pa.array([1, None, -2], "int32"), [1, None, -2]),
        ("n", pa.array([Decimal(3)]), [3]),
        ("n", pa.array([5, 6, 5]).dictionary_encode(), [5, 6, 5]),
        ("x", pa.array([1, 2]), [1.0, 2.0]),
        ("s", pa.array(["a", None, "bc"], "large_string")[1:], [None, "bc"]),
        ("s", pa.array(["a", None, "a"]).dictionary_encode(), ["a", None, "a"]),
        ("s", pa.nulls(2), [None, None]),
        ("at", pa.array([NOON], pa.timestamp("ms", "Asia/Tokyo")), [NOON]),
        ("at", pa.array([date(2026, 3, 1)]), [NOON - timedelta(hours=12)]),
        ("d", pa.array([Decimal("-1.5")], pa.decimal256(50, 4)), [Decimal("-1.50")]),
        ("d", pa.array([19.99]), [Decimal("19.99")]),
    ]:
        assert [row[name] for row in round_trip(pa.table({name: column}))] == expected


def test_invalid_rows_are_refused(connection, start):
    start("n I8, d DECIMAL(4, 2) OPTIONAL, at DATETIME OPTIONAL, v VEC<STRING> OPTIONAL, a ARRAY<F32, 2> OPTIONAL")
    subscription, producer = connection.subscribe("r"), connection.produce("i")
    for name, values in {
        "n": [None, 128, 1.5, True, "secret"],
        "d": [100, Decimal("0.001"), math.nan, math.inf, "secret", "1e999999999"],
        "at": [datetime(2026, 1, 1), NOON.replace(year=3000), "secret", 1.5],
        "v": ["secret", [None], [1], ["\ud800"], {"a": 1}],
        "a": [[1], [1, 1e300]],
    }.items():
        for value in values:
            with fails("batch.invalid", f"row 1, column {name}", "refused") as caught:
                producer.send([{"n": 1, "v": ["a", "b"]}, {"n": 1, name: value}])
            assert "secret" not in str(caught.value)
    for rows, message in [
        ({"n": 1}, "a list of dicts"),
        ([(1,)], "expected a dict"),
        ([None], "row 0"),
        ([{"n": 1}] * 65_536 + [{}], "row 65536"),
        ([{"n": 1, "typo": 1}], "unknown field 'typo'"),
        (pa.table({"n": [1], "typo": [1]}), "unknown field 'typo'"),
        (pa.table([[1], [1]], names=["n", "n"]), "two columns"),
        (pa.table({"d": [1]}), "column n: a value is required"),
        (pa.table({"n": pa.array([None], "int8")}), "null"),
        (pa.table({"n": [300]}), "fits I8"),
        (pa.table({"n": [1], "at": [1]}), "cast the column"),
        (pa.table({"n": [1], "at": [timedelta(1)]}), "unsupported"),
        (pa.array([1]), "single column"),
    ]:
        with fails("batch.invalid", message, "refused"):
            producer.send(rows)
    producer.send([])
    producer.send([{"n": 9}])
    assert [row["n"] for row in subscription.next()] == [9]


@pytest.mark.parametrize(("count", "size"), [(140_000, 1), (9, 1 << 20)])
def test_large_tables_are_split(connection, start, count, size):
    start("id I64, text STRING")
    table = pa.table({"id": range(count), "text": ["x" * size] * count})
    subscription, producer = connection.subscribe("r"), connection.produce("i")
    with ThreadPoolExecutor() as pool:
        sent = pool.submit(producer.send, table)
        received = []
        while sum(map(len, received)) < count:
            received.append(pa.table(subscription.next()))
        sent.result()
    assert pa.concat_tables(received).columns == table.columns
    with fails("batch.too_large", "the first 1 rows were already sent", "unknown"):
        producer.send([{"id": 0, "text": ""}, {"id": 1, "text": "x" * (5 << 20)}])


def test_sends_release_their_input(connection, start):
    start()
    producer = connection.produce("i")
    before = pa.total_allocated_bytes()
    for make in (pa.table, pa.record_batch):
        producer.send(make({"id": range(10_000)}))
    assert pa.total_allocated_bytes() <= before


def test_an_iterator_has_every_type(start, round_trip, rows):
    start(EVERY_TYPE)
    assert round_trip(iter(rows)).to_pylist() == rows


def test_a_generator_may_reuse_its_row(start, round_trip):
    start("n I64, b BYTES, m MAP(STRING, LIST<I64>)")

    def generate():
        row = {"b": bytearray(1), "m": {"k": [0]}}
        for n in range(3):
            row["n"] = row["b"][0] = row["m"]["k"][0] = n
            yield row

    assert round_trip(generate()).to_pylist() == [{"n": n, "b": bytes([n]), "m": {"k": [n]}} for n in range(3)]


def test_columns_as_pandas_exports_them(start, round_trip):
    start("n I64 OPTIONAL, at DATETIME OPTIONAL")
    table = pa.table({"n": [1.0, None], "at": pa.nulls(2, "float64"), "__index_level_0__": [0, 3]})
    assert round_trip(table).to_pylist() == [{"n": 1, "at": None}, {"n": None, "at": None}]
    for inexact in (2.0**53, -(2.0**53), 0.5, math.nan, math.inf, Decimal("NaN")):
        with fails("batch.invalid", "row 0, column n"):
            round_trip([{"n": inexact}])
