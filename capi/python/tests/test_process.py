# SPDX-License-Identifier: Apache-2.0
"""Signals, close, fork and exit."""

import contextlib
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from conftest import fails

import nervix

ROW = [{"id": 1}]


@contextlib.contextmanager
def ctrl_c_soon(handler=signal.default_int_handler):
    """The timer's thread can only send the signal if the blocked call has released the GIL."""
    previous = signal.signal(signal.SIGINT, handler)
    timer = threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT))
    try:
        timer.start()
        yield
    finally:
        timer.cancel()
        signal.signal(signal.SIGINT, previous)


@pytest.fixture
def endless_calls(connection, start):
    start("id I64", "CREATE EMITTER idle FROM r WHERE false TO CLIENT SCHEMA s", consumed=True)
    producer, clock = connection.produce("i"), connection.clock()
    return [
        connection.subscribe("r", where="id < 0").next,
        connection.consume("idle").next,
        lambda: producer.send(ROW),
        lambda: clock.wait_until(2**62),
        lambda: list(iter(connection.next_clock_event, None)),
    ]


def test_ctrl_c_leaves_other_threads_alone(connection, endless_calls):
    with ThreadPoolExecutor() as pool, connection.subscribe("r", where="id = 2") as subscription:
        other = pool.submit(subscription.next)
        for action in endless_calls:
            with pytest.raises(KeyboardInterrupt), ctrl_c_soon():
                action()
        with fails("call.timeout"):
            connection.produce("i").send([{"id": 2}], timeout=0)
        assert list(other.result()) == [{"id": 2}]


def test_ctrl_c_while_the_node_hangs(connection, start, node):
    start(consumed=True)
    producer = connection.produce("i")
    producer.send_async(ROW)
    delivery = connection.consume("e").next()
    node.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, node.pid, os.WSTOPPED)
    try:
        for action in (
            nervix.connect,
            lambda: connection.execute("LIST DOMAINS"),
            lambda: connection.subscribe("r"),
            delivery.ack,
            producer.flush,
        ):
            with pytest.raises(KeyboardInterrupt), ctrl_c_soon():
                action()
    finally:
        node.send_signal(signal.SIGCONT)
    delivery.ack()
    producer.flush()
    connection.execute("LIST DOMAINS")


def test_close_ends_blocked_and_later_calls(connection, endless_calls):
    with ThreadPoolExecutor(len(endless_calls)) as pool:
        blocked = [pool.submit(action) for action in endless_calls]
        finished, _ = wait(blocked, 0.2)
        connection.close()
    assert not finished
    for action in (*[future.result for future in blocked], *endless_calls, lambda: connection.execute("LIST DOMAINS")):
        with fails("session.closed"):
            action()


def test_close_in_a_signal_handler(connection, endless_calls):
    with fails("session.closed"), ctrl_c_soon(lambda *_: connection.close()):
        endless_calls[0]()


def test_fork(start, run_python):
    start()
    finished = run_python("""
        import os, sys
        import nervix

        def in_child(*actions):
            if os.fork():
                assert os.wait()[1] == 0
                return
            for action in actions:
                try:
                    action()
                    print("ok")
                except nervix.Error as error:
                    print(error.code)
            sys.exit()

        in_child(lambda: nervix.connect().execute("LIST DOMAINS"))
        c = nervix.connect(domain=DOMAIN)
        s, p = c.subscribe("r"), c.produce("i")
        sent = p.send_async([{"id": 1}])
        in_child(nervix.connect, lambda: c.execute("STOP"), s.next, lambda: p.send([]), p.flush, sent.result, c.close)
        p.send([{"id": 2}])
    """)
    assert finished.stdout.split() == ["ok", *["library.forked"] * 6, "ok"]
    assert "Traceback" not in finished.stderr


def test_exit_flushes_and_needs_no_other_package(connection, start, run_python):
    start()
    subscription = connection.subscribe("r")
    finished = run_python("""
        import sys, threading
        sys.modules.update(pyarrow=None, numpy=None, polars=None, duckdb=None, typing_extensions=None)
        import nervix

        s = nervix.connect(domain=DOMAIN).subscribe("r")
        p = nervix.connect(domain=DOMAIN).produce("i")
        p.send([{"id": 1}])
        batch = s.next()
        capsule = batch.__arrow_c_stream__()
        threading.Thread(target=list, args=(s,), daemon=True).start()
        p.send_async(batch.to_pylist())
    """)
    assert finished.stderr == ""
    assert [list(subscription.next()) for _ in range(2)] == [ROW, ROW]


def test_exit_waits_for_outcomes(connection, start, run_python):
    start(consumed=True)
    finished = run_python("""
        import threading
        import nervix

        c = nervix.connect(domain=DOMAIN)
        c.produce("i").send_async([{"id": 1}]).add_done_callback(lambda sent: print(sent.exception()))
        late_ack = threading.Timer(0.5, c.consume("e").next().ack)
        late_ack.daemon = True
        late_ack.start()
    """)
    assert finished.stdout == "None\n"
