# SPDX-License-Identifier: Apache-2.0
"""Connections, statements and the opening of streams."""

import atexit
import json
import os
import re
import threading
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from ctypes import byref, c_char_p
from dataclasses import dataclass
from decimal import Decimal
from typing import Any
from weakref import WeakSet

from ._append import append_rows
from ._clock import Clock, ClockEvent, read_event
from ._errors import Error, exiting, is_failure
from ._input import Rows
from ._native import Deadline, Handle, Owned, call, from_c, interruptible, lib, receive, to_c
from ._parameters import encode_parameters
from ._producer import CLOSE_SECONDS, Producer
from ._query import QueryResult
from ._readers import Consumer, QueryStream, Subscription
from ._warnings import ResultWarning, log_notice, warnings_of_result

_connections: WeakSet[Connection] = WeakSet()


@atexit.register
def _close_connections() -> None:
    """Flushes queued sends and responses while the producers' threads still run."""
    exiting.set()
    with ExitStack() as closing:
        for connection in list(_connections):
            closing.callback(connection.close)


def connect(
    context: str | os.PathLike[str] | None = None,
    *,
    timeout: float | None = None,
    **settings: str | int | os.PathLike[str] | None,
) -> Connection:
    """Connects to a node.

    context is the file that nervixd writes into its data directory. The default is $NERVIX_CONTEXT, or
    else ~/.config/nervix/context.json, unless server is given. These settings override the file: server,
    seeds, ca_file, ca_pem, user, password, domain, program, connect_timeout, idle_timeout, credit, dates,
    concurrency, processors and memory_limit. Durations and sizes have a unit, as in "10s" and "8MiB". With
    dates="native", queries and streams return a DATE as a date instead of the datetime of its midnight.

    concurrency is how many statements may run at once. The default is 1. Above that, a statement can
    overtake a write that has timed out.
    """
    deadline = Deadline(timeout)
    # The main thread delegates each request to a new thread. With more connections, its statements could
    # overtake one of its writes that has timed out.
    settings.setdefault("concurrency", 1)
    words = []
    for key, value in {"context": context, **settings}.items():
        if value is not None:
            text = os.fspath(value) if isinstance(value, os.PathLike) else value
            if isinstance(text, (int, float)):
                text = str(text)
            words += [to_c("a setting's name", key), to_c(key, text)]
    terminated = (c_char_p * (len(words) + 1))(*words)
    session = Owned(lib.nx_session_release)
    interruptible(lambda: call(lib.nx_session_open, terminated, deadline.left_ns(), byref(session)))
    return Connection(Handle("connection", session), native_dates=settings.get("dates") == "native")


@dataclass(frozen=True)
class Result:
    """The response to a statement.

    Attributes:
        text: The response for people.
        data: The parsed JSON of SHOW, DESCRIBE and LIST, or None.
        already_existed: Whether CREATE IF NOT EXISTS found the object.
        warnings: What may be wrong with the tables and views that the statement has read.
    """

    text: str
    data: Any
    already_existed: bool
    warnings: tuple[ResultWarning, ...] = ()

    @property
    def affected(self) -> int:
        """The number of rows that an INSERT, UPDATE or DELETE has written."""
        return int(self.data.get("affected", 0)) if isinstance(self.data, dict) else 0

    def __str__(self) -> str:
        return self.text


class _StreamHandle(Handle):
    """Keeps an otherwise unreferenced connection open for its stream."""

    connection: Connection


class Connection:
    """A session, which reconnects by itself. Threads share its default domain and its transaction."""

    def __init__(self, session: Handle, *, native_dates: bool = False) -> None:
        self._session = session
        self._native_dates = native_dates
        self._lock = threading.RLock()  # guards the two sets
        self._streams: WeakSet[Handle] = WeakSet()
        self._producers: WeakSet[Producer] = WeakSet()
        self._attach_lock = threading.Lock()
        _connections.add(self)

    def execute(
        self,
        statement: str,
        parameters: Sequence[object] = (),
        *,
        domain: str | None = None,
        reference: str | None = None,
        timeout: float | None = None,
    ) -> Result:
        """Executes one statement, with the values of $1, $2 and so on. After Ctrl-C it may still take effect.

        reference is a UUIDv7 under which the statement takes effect only once. After the error
        "control.uncertain", pass Error.reference to learn the result. A write to a table takes no
        reference, and is never repeated. After "write.uncertain", read the rows.
        """
        result = self._execute(statement, parameters, domain, reference, timeout)
        data = json.loads(lib.nx_result_json(result) or "null")
        already_existed = bool(lib.nx_result_already_existed(result))
        return Result(from_c(lib.nx_result_text(result)), data, already_existed, warnings_of_result(result))

    def query(
        self,
        statement: str,
        parameters: Sequence[object] = (),
        *,
        domain: str | None = None,
        partial: bool = False,
        timeout: float | None = None,
    ) -> QueryResult:
        """Executes a SELECT, or a write with RETURNING.

        A node returns at most 10,000 rows and about 4 MiB. A larger result raises "query.truncated",
        unless partial is set. stream() has no limit. A DATE is the datetime of its midnight, unless the
        connection has dates="native".
        """
        response = self._execute(statement, parameters, domain, None, timeout)
        result = QueryResult(from_c(lib.nx_result_json(response)), native_dates=self._native_dates)
        result.warnings = warnings_of_result(response)
        if result.omitted and not partial:
            raise Error(
                "query.truncated",
                f"only {len(result)} of {len(result) + result.omitted} rows fit into a result; "
                "use stream(), add WHERE or LIMIT, or pass partial=True",
            )
        return result

    def stream(
        self,
        statement: str,
        parameters: Sequence[object] = (),
        *,
        domain: str | None = None,
        timeout: float | None = None,
    ) -> QueryStream:
        """Starts a SELECT or SUBSCRIBE with a result of any size. Sensitive columns are None."""
        handle = self._open("query", to_c("statement", statement), domain, timeout, encode_parameters(parameters))
        return QueryStream(handle, self._session)

    def append(self, table: str, rows: Rows, *, domain: str | None = None, timeout: float | None = None) -> int:
        """Inserts an Arrow table, a data frame or dicts into a table, and returns the number of rows.

        Columns are matched by name. Those that no row has get their defaults, and other missing values are
        None. The rows are one transaction of at most 128 MiB, so after an error none is inserted. After
        "write.uncertain" or Ctrl-C, all of them may be.
        """

        def open_appender(target: str) -> Handle:
            return self._open("appender", to_c("table", target), domain, timeout)

        return append_rows(open_appender, table, rows, Deadline(timeout))

    def produce(self, ingestor: str, *, domain: str | None = None, timeout: float | None = None) -> Producer:
        """Opens a producer for an ingestor that is declared FROM CLIENT, in a running domain."""
        producer = Producer(self._open("producer", to_c("ingestor", ingestor), domain, timeout))
        with self._lock:
            self._producers.add(producer)
        return producer

    def consume(self, emitter: str, *, domain: str | None = None, timeout: float | None = None) -> Consumer:
        """Opens a consumer for an emitter that is declared TO CLIENT, in a running domain."""
        return Consumer(self._open("consumer", to_c("emitter", emitter), domain, timeout), self._session)

    def subscribe(
        self,
        relay: str,
        *,
        domain: str | None = None,
        where: str | None = None,
        dropping: bool = False,
        sample_rate: float | None = None,
        by_branch: bool = False,
        snapshot: bool = False,
        timeout: float | None = None,
    ) -> Subscription:
        """Watches the rows that pass a relay from now on. Sensitive fields are None.

        where is an NSPL expression, and sample_rate the fraction of rows to keep. A slow reader applies
        backpressure; with dropping, rows are skipped instead and counted in Batch.lost.

        A batch can have rows of several branches. With by_branch it has those of one, and Batch.key is
        set. That is much slower if there are many keys.

        With snapshot, the rows of a table or view come first, and then every change, with the columns _epoch
        and _op. After a batch that reports a loss, all rows come again.
        """
        if not re.fullmatch(r"\w[\w.~-]*", relay):
            raise Error("argument.invalid", f"{relay!r} is not the name of a relay")
        statement = f"CREATE SUBSCRIPTION python TO {relay}"
        if snapshot:
            statement += " WITH SNAPSHOT"
        if dropping:
            statement += " DROPPING"
        if sample_rate is not None:
            statement += f" BATCH SAMPLE RATE {Decimal(str(float(sample_rate))):f}"
        if where is not None:
            statement += f" WHERE {where}"
        handle = self._open("subscription", to_c("where", statement), domain, timeout)
        return Subscription(handle, self._session, by_branch)

    def clock(self, domain: str | None = None, *, timeout: float | None = None) -> Clock:
        """Returns a domain's clock, and follows it until the statement DETACH DOMAIN CLOCK."""
        name, deadline = to_c("domain", domain), Deadline(timeout)

        def attach(session: Owned) -> None:
            with self._attach_lock:  # a second caller must not read the clock before it has arrived
                call(lib.nx_session_attach_clock, session, name, deadline.left_ns())

        try:
            self._request(attach)
        except Error as error:
            if error.code != "session.clock_attached":
                raise
        return Clock(self._session, domain)

    def next_clock_event(self, timeout: float | None = None) -> ClockEvent:
        """Waits for a change of any clock that the connection follows. A newer tick replaces an unread one."""
        event = Owned(lib.nx_clock_event_release)
        receive(self._session, lib.nx_session_next_clock_event, lib.nx_session_clock_fd, event, Deadline(timeout))
        return read_event(event)

    def close(self, timeout: float | None = CLOSE_SECONDS) -> None:
        """Closes each producer with this timeout, then everything else. Blocked calls raise Error."""
        if lib.forked:
            return
        with ExitStack() as closing, self._lock:
            closing.callback(self._abort)
            for producer in self._producers:
                closing.callback(producer.close, timeout)

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, exception_type: object, exception: object, traceback: object) -> None:
        if is_failure(exception):
            self._abort()
        self.close()

    def _abort(self) -> None:
        with suppress(Error), self._session as session:  # raises if closed or forked
            lib.nx_session_interrupt(session, 1)
            with self._lock:
                self._session.close()
                streams = list(self._streams)
                producers = list(self._producers)
            for producer in producers:
                producer._abort()
            for stream in streams:
                stream.close()

    def _request(self, request: Callable[[Owned], None]) -> None:
        def run() -> None:
            with self._session as session:
                request(session)

        try:
            interruptible(run, lambda: log_notice(self._session))
        finally:
            log_notice(self._session)

    def _execute(
        self,
        statement: str,
        parameters: Sequence[object],
        domain: str | None,
        reference: str | None,
        timeout: float | None,
    ) -> Owned:
        values = encode_parameters(parameters)
        if values and reference:
            raise Error("argument.invalid", "a statement with parameters takes no reference")
        function = lib.nx_session_execute_with if values else lib.nx_session_execute
        arguments = (to_c("domain", domain), to_c("statement", statement), values or to_c("reference", reference))
        timeout_ns = Deadline(timeout).left_ns()
        result = Owned(lib.nx_result_release)
        self._request(lambda session: call(function, session, *arguments, timeout_ns, byref(result)))
        return result

    def _open(
        self, kind: str, target: bytes | None, domain: str | None, timeout: float | None, *more: bytes | None
    ) -> Handle:
        arguments = (to_c("domain", domain), target, *more, Deadline(timeout).left_ns())
        handle = _StreamHandle(kind, Owned(getattr(lib, f"nx_{kind}_release")))
        handle.connection = self

        def open_stream(session: Owned) -> None:
            with handle as stream:
                call(getattr(lib, f"nx_{kind}_open"), session, *arguments, byref(stream))

        try:
            self._request(open_stream)
            with self._lock:
                self._session.check()
                self._streams.add(handle)
        except BaseException:
            handle.close()  # after Ctrl-C, this takes effect when the request completes
            raise
        return handle
