# SPDX-License-Identifier: Apache-2.0
"""pyarrow reads an exported batch in place and sends one back. The argument is the library's path."""
import ctypes as C
import sys

import pyarrow as pa

nx = C.CDLL(sys.argv[1])
nx.nx_error_report.restype = nx.nx_batch_json.restype = C.c_char_p
nx.nx_batch_bytes.restype = C.c_void_p
PATIENCE = C.c_int64(90 * 10**9)


def call(function, *arguments):
    error = C.c_void_p()
    status = function(*arguments, C.byref(error))
    assert status == 0, (function.__name__, status, nx.nx_error_report(error))


def make(function, *arguments):
    out = C.c_void_p()
    call(function, *arguments, PATIENCE, C.byref(out))
    return out


def send(rows):
    array = (C.c_int64 * 10)()
    rows._export_to_c(C.addressof(array))
    call(nx.nx_producer_send, producer, array, PATIENCE, None)


def receive():
    batch, array, schema = make(nx.nx_subscription_next, subscription), (C.c_int64 * 10)(), (C.c_int64 * 9)()
    call(nx.nx_batch_export, batch, array, schema)
    rows = pa.RecordBatch._import_from_c(C.addressof(array), C.addressof(schema))
    rows.validate(full=True)
    return batch, rows


session = make(nx.nx_session_open, None)
for statement in """CREATE DOMAIN d; USE d
    ; CREATE SCHEMA s (name STRING, n I32 OPTIONAL, ok BOOL, t DATETIME, tags VEC<STRING> OPTIONAL, xy ARRAY<F32, 2> OPTIONAL,
                       secret STRING SENSITIVE, parts STRUCT(a I64, m MAP(STRING, LIST<I64>)) OPTIONAL)
    ; CREATE RELAY r SCHEMA s UNBRANCHED; CREATE INGESTOR i FROM CLIENT SCHEMA s TO r
    ; CREATE SCHEMA o (name STRING); CREATE EMITTER e FROM r WHERE false TO CLIENT SCHEMA o INHERIT name; START""".split(";"):
    nx.nx_result_release(make(nx.nx_session_execute, session, None, statement.encode(), None))
subscription = make(nx.nx_subscription_open, session, None, b"CREATE SUBSCRIPTION u TO r")
producer = make(nx.nx_producer_open, session, None, b"i")
described = (C.c_int64 * 9)()
call(nx.nx_producer_schema, producer, described)
schema = pa.Schema._import_from_c(C.addressof(described))

# A slice at an odd offset, so that bitmaps and offsets have to be shifted.
sent = pa.RecordBatch.from_pylist(
    [dict(name=f"é{i}", n=i if i % 3 else None, ok=i % 2 == 0, t=i * 1000, tags=["x"] * (i % 4) if i % 5 else None,
          xy=[i, 0.5] if i % 7 else None, secret="hunter2",
          parts=dict(a=i if i % 4 else None, m=[("k", [i, None]), ("l", None)][:i % 3]) if i % 6 else None)
     for i in range(100)], schema).slice(3, 90)
send(sent)
batch, got = receive()
assert got.drop_columns("secret").to_pylist() == sent.drop_columns("secret").to_pylist()
assert got["name"].buffers()[2].address == nx.nx_batch_bytes(batch, 0, C.c_int64(0), None), "the export is a copy"
assert got["secret"].null_count == 90 and got.schema.field("secret").metadata == {b"nervix.withheld": b"true"}
assert nx.nx_batch_null(batch, 6, C.c_int64(0)) == 2 and b'"secret":"<masked>",' in nx.nx_batch_json(batch, C.c_int64(0))
nx.nx_batch_release(batch)

send(got.set_column(6, schema.field(6), sent["secret"]))
batch, again = receive()
nx.nx_batch_release(batch)
for _ in range(2):
    outcome = make(nx.nx_producer_next_outcome, producer)
    assert nx.nx_outcome_kind(outcome) == 1
    nx.nx_outcome_release(outcome)
nx.nx_subscription_release(subscription)
nx.nx_producer_release(producer)
nx.nx_session_release(session)
assert again.equals(got)
