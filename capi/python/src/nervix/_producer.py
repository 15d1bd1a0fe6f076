# SPDX-License-Identifier: Apache-2.0
"""Producers, and the futures of their sends."""

import copy
import logging
import threading
from collections.abc import Callable
from concurrent.futures import Future
from ctypes import byref, c_uint64, c_void_p, cast

from ._arrow import Array, Field, Schema
from ._errors import Error, Outcome, Timeout, is_failure
from ._input import MAX_ROWS, Rows, batches, borrow
from ._native import POLL_SECONDS, Deadline, Handle, Owned, attempt, call, check_fork, lib, read_error

CLOSE_SECONDS = 10.0

_log = logging.getLogger("nervix")

_FAILURES: dict[int, Outcome] = {2: "refused", 3: "failed", 4: "unknown"}


class _AckTimeout(Timeout):
    """A wait for an outcome has expired."""

    def __init__(
        self, code: str = "call.timeout", message: str = "the rows were sent, but not acknowledged before the timeout"
    ) -> None:
        super().__init__(code, message)
        self.outcome = "unknown"


class _Send(Future[None]):
    """The combined outcome of the batches of one send. The producer's lock guards its fields."""

    def __init__(self, unreported: dict[_Send, None]) -> None:
        super().__init__()
        self.set_running_or_notify_cancel()  # a queued batch cannot be cancelled
        self.open_parts = 1  # the batches without an outcome, plus one while the sender adds more
        self.queued_rows = 0
        self.entered = False  # whether any row may have entered the pipeline
        self.error: Error | None = None
        self.has_callbacks = False
        self._unreported = unreported

    def add_done_callback(self, fn: Callable[[Future[None]], object]) -> None:
        self.has_callbacks = True
        super().add_done_callback(fn)

    def complete(self) -> None:
        if self.error is None:
            self.set_result(None)
            self._unreported.pop(self, None)
            return
        if self.error.outcome == "refused" and self.entered:
            self.error.outcome = "failed"
        self.set_exception(self.error)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        check_fork()
        try:
            error = super().exception(timeout)
        except TimeoutError:
            raise _AckTimeout from None
        self._unreported.pop(self, None)
        return error

    def result(self, timeout: float | None = None) -> None:
        self.exception(timeout)
        super().result()


class Producer:
    """Feeds an ingestor that is declared FROM CLIENT. It ends when the domain stops."""

    def __init__(self, handle: Handle) -> None:
        self._handle = handle
        # Guards _in_flight, _collector and _completing, and is notified after outcomes.
        self._changed = threading.Condition()
        self._in_flight: dict[int, _Send] = {}  # by batch number
        self._collector: threading.Thread | None = None  # runs while batches are in flight
        self._completing: _Send | None = None  # the send whose callbacks the collector runs
        # An ordered set of the asynchronous sends that are pending, or have failed unnoticed.
        self._unreported: dict[_Send, None] = {}
        self._schema = Schema.new()
        with handle as producer:
            call(lib.nx_producer_schema, producer, byref(self._schema))
        self._release_borrowed = cast(lib.array_release_borrowed, c_void_p).value

    def __arrow_c_schema__(self) -> object:
        """Exports the ingestor's schema, as in pyarrow.schema(producer)."""
        schema = Schema.new()
        Field.read(self._schema).write(schema)
        return schema.capsule

    def send(self, rows: Rows, *, timeout: float | None = None) -> None:
        """Sends dicts or any Arrow table, and waits until the pipeline has acknowledged every row.

        Columns are matched by name and converted to the ingestor's types. Input above 65,536 rows or
        4 MiB is split into batches that can fail separately. Error.outcome tells whether a retry is safe.
        """
        deadline = Deadline(timeout)
        self._check_may_wait()
        send = self._submit(rows, deadline)
        self._await(send, deadline)
        send.result()

    def send_async(self, rows: Rows, *, timeout: float | None = None) -> Future[None]:
        """Like send, but returns once the rows are copied and queued. It waits while the window is full.

        Invalid rows raise at once. A failure that nobody reads from the future is raised by flush or
        close. The future's callbacks run on the producer's thread, and must not block.
        """
        send = self._submit(rows, Deadline(timeout))
        self._unreported[send] = None
        if send.done() and not send.error:
            self._unreported.pop(send, None)
        return send

    def flush(self, timeout: float | None = None) -> None:
        """Waits for earlier calls of send_async and their callbacks, and raises the first unread failure."""
        check_fork()
        deadline = Deadline(timeout)
        sends = list(self._unreported)
        for send in sends:
            self._await(send, deadline)
        self._await_callbacks(deadline)
        errors = [send.exception() for send in sends if send in self._unreported]
        for error in errors:
            if error:
                raise error

    def close(self, timeout: float | None = CLOSE_SECONDS) -> None:
        """Calls flush, and ends the producer even if that raises. Pending sends fail with an unknown outcome."""
        if lib.forked or self._handle.closed:
            return
        try:
            self.flush(timeout)
        finally:
            self._handle.close()

    def __enter__(self) -> Producer:
        return self

    def __exit__(self, exception_type: object, exception: object, traceback: object) -> None:
        if is_failure(exception):
            self._abort()
        self.close()

    def __del__(self) -> None:
        if not self._handle.closed and not lib.forked:
            for send in list(self._unreported):
                if send.error:
                    _log.error("a send failed, and its producer was never flushed: %s", send.error)

    def _abort(self) -> None:
        """Closes without a flush. It logs the sends that flush would have waited for or raised."""
        if lib.forked or self._handle.closed:
            return
        unacknowledged = [send for send in list(self._unreported) if send.error or not send.done()]
        self._handle.close()
        if unacknowledged:
            _log.warning("an exception closed a producer; unacknowledged sends: %d", len(unacknowledged))

    def _check_may_wait(self) -> None:
        if threading.current_thread() is self._collector:
            raise Error("argument.invalid", "a callback cannot wait for its own producer; send from another thread")

    def _await(self, send: _Send, deadline: Deadline) -> None:
        try:
            with self._changed:
                while not send.done():
                    self._check_may_wait()
                    self._changed.wait(deadline.next_wait())
        except Timeout:
            raise _AckTimeout from None

    def _await_callbacks(self, deadline: Deadline) -> None:
        """Waits for the callbacks that are running now. A future is done before they start."""
        with self._changed:
            if threading.current_thread() is self._collector:
                return
            send = self._completing
            while send and send.has_callbacks and self._completing is send:
                self._changed.wait(deadline.next_wait())

    def _submit(self, rows: Rows, deadline: Deadline) -> _Send:
        send = _Send(self._unreported)
        try:
            self._handle.check()
            for array in batches(self._schema, rows):
                for start in range(0, array.length, MAX_ROWS):
                    self._queue_in_parts(send, borrow(array, start, min(MAX_ROWS, array.length - start)), deadline)
        except Error as error:
            error.outcome = "unknown" if send.queued_rows else "refused"
            if send.queued_rows:
                error.report += f"\nthe first {send.queued_rows} rows were already sent"
            raise
        with self._changed:
            send.open_parts -= 1
            finished = not send.open_parts
        if finished:
            send.complete()
        return send

    def _queue_in_parts(self, send: _Send, array: Array, deadline: Deadline) -> None:
        """Queues a borrowed array, and halves it for as long as the library finds it too large."""
        try:
            self._queue(send, array, deadline)
            return
        except Error as error:
            # Too many list elements are reported as batch.invalid.
            too_large = error.code == "batch.too_large" or "fit into 4 MiB" in error.message
            if not too_large or array.length == 1:
                raise
        half = array.length // 2
        self._queue_in_parts(send, borrow(array, 0, half), deadline)
        self._queue_in_parts(send, borrow(array, half, array.length - half), deadline)

    def _queue(self, send: _Send, array: Array, deadline: Deadline) -> None:
        array.release = self._release_borrowed
        number = c_uint64()
        # The lock spans the send, so the collector cannot look for a batch before it is registered.
        with self._handle as producer, self._changed:
            try:
                while not attempt(lib.nx_producer_send, producer, byref(array), 0, byref(number)):
                    self._check_may_wait()
                    self._changed.wait(deadline.next_wait())
                    self._handle.check()
            finally:  # Ctrl-C can arrive after the library has accepted the batch
                if number.value:
                    self._in_flight[number.value] = send
                    send.open_parts += 1
                    send.queued_rows += array.length
                    self._start_collector()

    def _start_collector(self) -> None:
        if not self._collector or not self._collector.is_alive():
            self._collector = threading.Thread(target=self._collect, name="nervix outcomes", daemon=True)
            try:
                self._collector.start()
            except RuntimeError:  # no thread can start while the interpreter exits
                self._collect()

    def _collect(self) -> None:
        while True:
            with self._changed:
                self._changed.notify_all()
                if not self._in_flight:
                    self._collector = None
                    return
            for number, error in self._next_outcomes():
                self._record(number, error)

    def _next_outcomes(self) -> list[tuple[int, Error | None]]:
        """Waits for one outcome. If the producer has ended, all batches in flight get an unknown one."""
        outcome = Owned(lib.nx_outcome_release)
        try:
            with self._handle as producer:
                while not attempt(lib.nx_producer_next_outcome, producer, int(POLL_SECONDS * 1e9), byref(outcome)):
                    self._handle.check()
        except Error as ended:
            ended.outcome = "unknown"
            with self._changed:
                return [(number, copy.copy(ended)) for number in self._in_flight]
        error = None
        failure = _FAILURES.get(lib.nx_outcome_kind(outcome))
        if failure:
            error = read_error(lib.nx_outcome_error(outcome))
            error.outcome = failure
        return [(lib.nx_outcome_batch(outcome), error)]

    def _record(self, number: int, error: Error | None) -> None:
        with self._changed:
            send = self._in_flight.pop(number)
            send.error = send.error or error
            send.entered |= not error or error.outcome != "refused"
            send.open_parts -= 1
            if send.open_parts:
                return
            self._completing = send
        try:
            send.complete()  # runs callbacks, so the lock is not held
        finally:
            with self._changed:
                self._completing = None
