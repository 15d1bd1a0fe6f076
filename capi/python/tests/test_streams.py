# SPDX-License-Identifier: Apache-2.0
"""Statements, producers, consumers, subscriptions and clocks."""

import asyncio
import os
import pickle
import queue
import re
import signal
import sys
import time
from concurrent import futures
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta

import pyarrow as pa
import pytest
from conftest import REPOSITORY, fails

import nervix

ROW = [{"id": 1}]


def test_guide(run_python):
    page = (REPOSITORY / "docs/how-to/use-python.md").read_text()
    program, output = ("".join(re.findall(f"(?s)```{kind}\n(.*?)```", page)) for kind in ("python", "text"))
    assert output
    assert run_python(program).stdout == output


def test_statements_and_errors(connection, domain, node, tmp_path):
    assert domain in str(connection.execute("LIST DOMAINS").data)
    assert connection.execute(f"CREATE IF NOT EXISTS DOMAIN {domain}").already_existed
    with fails("syntax.unexpected", "NONSENSE") as caught:
        connection.execute("CREATE NONSENSE")
    for error in (caught.value, nervix.Timeout()):
        assert vars(pickle.loads(pickle.dumps(error))) == vars(error)
    for code, action in [
        ("argument.invalid", lambda: connection.execute("LIST DOMAINS\0 and more")),
        ("argument.invalid", lambda: connection.execute("LIST DOMAINS", timeout=-1)),
        ("argument.invalid", lambda: connection.subscribe("r WHERE false")),
        ("context.missing", lambda: nervix.connect(tmp_path / "missing.json")),
        ("setting.unknown", lambda: nervix.connect(colour="red")),
        ("session.unauthenticated", lambda: nervix.connect(node.context, password="wrong")),
    ]:
        with fails(code):
            action()


def test_subscription_options(connection, start):
    start("id I64", "CREATE RELAY eu-west.orders SCHEMA s UNBRANCHED")
    connection.subscribe("eu-west.orders").close()
    filtered = connection.subscribe("r", where="id > 1", dropping=True, sample_rate=1)
    with fails("call.timeout"):
        filtered.next(0)
    connection.produce("i").send([{"id": 1}, {"id": 2}])
    batch = next(filtered)
    assert (list(batch), batch.relay, batch.key, batch.lost) == ([{"id": 2}], "r", None, 0)


def test_redelivery(connection, start):
    start(consumed=True)
    consumer = connection.consume("e")
    sent = connection.produce("i").send_async(ROW)
    first = consumer.next()
    first.nack()
    second = consumer.next()
    assert isinstance(second, nervix.Batch)
    assert (second.id, second.attempt, second.time, list(second)) == (first.id, 2, first.time, ROW)
    assert not sent.done()
    assert not sent.cancel()
    second.ack(wait=False)

    async def wait():
        await asyncio.wrap_future(sent)

    asyncio.run(wait())


def test_a_failure_is_raised_until_it_is_read(connection, start):
    start("id I64", "CREATE EMITTER picky FROM r TO CLIENT SCHEMA s ON MESSAGE ERROR LOG")
    consumer, producer = connection.consume("picky"), connection.produce("i")
    sent = producer.send_async(ROW)
    consumer.next().reject("no stock")
    assert sent.exception().outcome == "failed"
    producer.flush()
    producer.send_async(ROW)
    consumer.next().reject("no stock")
    with fails(sent.exception().code, outcome="failed"):
        connection.close()


def test_backpressure_and_close(connection, start):
    start(consumed=True)
    producer = connection.produce("i")
    with fails("call.timeout", outcome="unknown"):
        producer.send(ROW, timeout=0.01)
    sends = []
    with fails("call.timeout", outcome="refused"):
        while True:
            sends.append(producer.send_async(ROW * 100, timeout=0))
    with fails("call.timeout", outcome="unknown"):
        producer.close(timeout=0)
    assert {(f.exception().code, f.exception().outcome) for f in sends} == {("session.closed", "unknown")}


def test_a_callback_cannot_wait_for_its_producer(connection, start):
    start(consumed=True)
    producer, codes = connection.produce("i"), queue.Queue()

    def send_again(_):
        try:
            producer.send(ROW)
        except nervix.Error as error:
            codes.put(error.code)

    producer.send_async(ROW).add_done_callback(send_again)
    connection.consume("e").next().ack()
    assert codes.get() == "argument.invalid"


def test_threads_share_a_producer(connection, start):
    start(consumed=True)
    consumer, producer = connection.consume("e"), connection.produce("i")

    def send(first):
        for n in range(first, first + 299):
            producer.send_async([{"id": n}])
        connection.execute("LIST DOMAINS")
        producer.send([{"id": first + 299}])

    with ThreadPoolExecutor(4) as pool:
        senders = pool.map(send, range(0, 1200, 300))
        ids = []
        while len(ids) < 1200:
            delivery = consumer.next()
            ids += [row["id"] for row in delivery]
            delivery.ack()
        list(senders)
    assert sorted(ids) == list(range(1200))


def test_unreferenced_streams_are_closed(connection, start):
    start()
    for _ in range(40):  # a session allows 32 of each
        connection.subscribe("r")
        connection.consume("e")
        connection.produce("i").send(ROW)


def test_stop_ends_producers_and_consumers(connection, start):
    start()
    consumer, producer = connection.consume("e"), connection.produce("i")
    connection.execute("STOP")
    with fails("domain.stopped"):
        consumer.next()
    with fails("domain.stopped", outcome="refused"):
        producer.send(ROW)


def test_killed_node(private_node, start):
    with nervix.connect(private_node.context, idle_timeout="4s") as connection:
        connection.execute("CREATE DOMAIN d")
        connection.execute("USE d")
        start(consumed=True, connection=connection)
        producer = connection.produce("i")
        sent = producer.send_async(ROW)
        connection.consume("e").next()
        private_node.kill()
        with fails("session.lost", outcome="unknown"):
            sent.result()
        with fails("session.lost", outcome="refused") as caught:
            producer.send(ROW)
        assert caught.value.retryable


def test_clock(connection):
    connection.execute("CREATE PACED DOMAIN paced WITH PERIOD 1m SKEW 1s")
    connection.execute("START AT '2001-01-01T00:00:00Z' TIME RATE 600.0", domain="paced")
    clock = connection.clock("paced")
    event = next(e for e in iter(connection.next_clock_event, None) if e.kind == "tick")
    assert (event.domain, event.tick.generation) == ("paced", connection.clock("paced").generation)
    assert (clock.state, clock.mapping.time_rate, clock.interrupted) == ("paced", 600, False)
    assert event.tick.boundary_ns == clock.mapping.logical_start_ns + (event.tick.id - 1) * clock.mapping.period_ns
    target = clock.now() + timedelta(minutes=2)
    clock.wait_until(target)
    assert clock.now() >= target
    assert clock.now(by_tick=True).year == 2001
    assert clock.admits(clock.tick.boundary_ns)
    assert not clock.admits(target.replace(year=2100))
    with pytest.raises(TimeoutError):
        clock.wait_until(target.replace(year=2100), timeout=0.01)
    connection.execute("STOP", domain="paced")
    next(e for e in iter(connection.next_clock_event, None) if e.state == "stopped")
    with fails("domain.stopped"):
        clock.now()


def test_timeouts_of_a_future_and_a_response(connection, start):
    start(consumed=True)
    sent = connection.produce("i").send_async(ROW)
    for wait in (sent.result, sent.exception):
        with fails("call.timeout", outcome="unknown") as caught:
            wait(0)
        assert isinstance(caught.value, futures.TimeoutError)
        assert vars(pickle.loads(pickle.dumps(caught.value))) == vars(caught.value)
    delivery = connection.consume("e").next()
    with fails("call.timeout"):
        delivery.ack(timeout=0)
    sent.result(20)


def test_close_waits_for_callbacks(connection, start):
    start(consumed=True)
    producer, results = connection.produce("i"), []

    def record(future):
        result = future.result()
        producer.flush()  # must not wait for this callback
        time.sleep(0.3)
        results.append(result)

    sent = producer.send_async(ROW)
    sent.add_done_callback(record)
    connection.consume("e").next().ack()
    sent.result()
    producer.close()
    assert results == [None]


@pytest.mark.parametrize("owner", ["producer", "connection"])
@pytest.mark.parametrize(("status", "raised"), [(0, nervix.Error), (1, SystemExit)])
def test_leaving_a_block_reports_failed_sends(connection, start, caplog, owner, status, raised):
    start("id I64", "CREATE EMITTER picky FROM r TO CLIENT SCHEMA s ON MESSAGE ERROR LOG")
    producer = connection.produce("i")
    producer.send_async(ROW)
    connection.consume("picky").next().reject("no stock")
    with pytest.raises(raised), producer if owner == "producer" else connection:
        sys.exit(status)
    assert ("unacknowledged sends: 1" in caplog.text) == bool(status)


def test_mistakes_get_advice_for_python(start, round_trip):
    start("at DATETIME")
    with fails("setting.invalid", r"(?s)connect_timeout.*help\(nervix.connect\)"):
        nervix.connect(connect_timeout=1.5)
    with pytest.raises(TypeError, match="seeds must be a str"):
        nervix.connect(seeds=[])
    with fails("batch.invalid", "without a time zone"):
        round_trip([{"at": datetime(2026, 1, 1)}])
    with pytest.raises(TypeError, match="to_pylist"):
        pickle.dumps(round_trip([{"at": 0}]))


def test_an_uncertain_statement_can_be_repeated(connection, node):
    node.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, node.pid, os.WSTOPPED)
    try:
        with fails("control.uncertain") as caught:
            connection.execute("CREATE SCHEMA once (id I64)", timeout=1)
    finally:
        node.send_signal(signal.SIGCONT)
    for _ in range(2):
        connection.execute("CREATE SCHEMA once (id I64)", reference=caught.value.reference)


def test_a_send_fails_if_its_first_batch_fails(connection, start):
    start("id I64", "CREATE EMITTER picky FROM r TO CLIENT SCHEMA s ON MESSAGE ERROR LOG")
    consumer, producer = connection.consume("picky"), connection.produce("i")
    batch = pa.RecordBatch.from_pylist(ROW)

    def batches():
        yield batch
        consumer.next().reject("no stock")
        yield batch

    sent = producer.send_async(pa.RecordBatchReader.from_batches(batch.schema, batches()))
    consumer.next().ack()
    assert sent.exception().outcome == "failed"


def test_sampling(connection, start):
    start()
    sampled = connection.subscribe("r", sample_rate=1e-9)
    connection.produce("i").send(ROW)
    with fails("call.timeout"):
        sampled.next(0.3)


def test_a_clock_keeps_its_domain(connection, start, domain):
    start()
    clock = connection.clock()
    connection.execute(f"CREATE DOMAIN other_{domain}")
    connection.execute(f"USE other_{domain}")
    assert clock.state == "unpaced"
