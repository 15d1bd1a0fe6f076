# SPDX-License-Identifier: Apache-2.0
"""What the channels of sources and sinks have in common."""

import abc
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Protocol

from . import _logs
from ._errors import Closed, DefinitiveError, log_failure, reason_of
from ._lease import Lease
from ._wire import DEFINITIVE, Connection, Frame, Kind


class _Closer(Protocol):
    def close(self) -> None: ...


class Channel[T: _Closer](abc.ABC):
    """Owns a reader or writer, and the thread that opens, calls and closes it.

    The thread passes through these states:

    - opening: it ends by completing `opened`. After a failure there is no further state.
    - serving: it calls the reader or writer until the host closes the channel, a call fails or the lease ends.
    - released: it has closed the reader or writer. After a failure, it tells the host and waits to be closed.
    - closed: it has sent the last frame, and completed `closed`.
    """

    def __init__(self, connection: Connection, number: int, lease: Lease) -> None:
        self.opened: Future[None] = Future()
        self.closed: Future[None] = Future()
        self._connection = connection
        self.number = number
        self.lease = lease
        self._changed = threading.Condition()  # guards what frames and calls of the host change
        self._closing = False

    def start(self, open_: Callable[[], T], labels: dict[str, str]) -> None:
        """Starts the thread. `labels` are added to its log records."""
        threading.Thread(target=self._run, args=(open_, labels), name=f"channel {self.number}", daemon=True).start()

    def receive(self, frame: Frame) -> None:
        """Takes a frame from the host, without blocking."""
        with self._changed:
            if frame.kind == Kind.LEASE:
                self.lease._renew(frame.argument)
            else:
                self._take(frame)
            self._changed.notify_all()

    def close(self) -> None:
        """Asks the thread to end after the current call."""
        with self._changed:
            self._closing = True
            self._changed.notify_all()

    @abc.abstractmethod
    def _take(self, frame: Frame) -> None:
        """Records a frame. The caller holds `_changed`."""

    @abc.abstractmethod
    def _serve(self, driver: T) -> None:
        """Calls the reader or writer. It ends by raising `Closed` or the reason of a failure."""

    def _wait(self, ready: Callable[[], object], interval: float | None = None) -> None:
        """Waits until `ready` returns a true value. The caller holds `_changed`.

        `ready` is called after each change, and also every `interval` seconds.

        It raises `Closed` or `LeaseEndedError` instead if the channel may not continue.
        """
        while not self._closing:
            seconds = self.lease._seconds_left()
            if ready():
                return
            self._changed.wait(min((s for s in (seconds, interval) if s is not None), default=None))
        raise Closed

    def _run(self, open_: Callable[[], T], labels: dict[str, str]) -> None:
        _logs.labels.set(labels)
        try:
            self.lease.check()
            driver = open_()
        except BaseException as error:
            log_failure("opening", error)
            self.opened.set_exception(error)
            self.closed.set_result(None)
            return
        self.opened.set_result(None)

        failure = _attempt("a call", lambda: self._serve(driver))
        close_failure = _attempt("closing", lambda: driver.close())
        if failure and not self._closing:
            flags = DEFINITIVE if isinstance(failure, DefinitiveError) else 0
            self._connection.send(Kind.FAILED, self.number, reason_of(failure).encode(), flags=flags)
        with self._changed:
            self._changed.wait_for(lambda: self._closing)
        self._connection.send(Kind.CLOSED, self.number)
        if close_failure:
            self.closed.set_exception(close_failure)
        else:
            self.closed.set_result(None)


def _attempt(action: str, call: Callable[[], None]) -> BaseException | None:
    """Returns the exception of a call, unless that is `Closed`. Even `SystemExit` fails only its channel."""
    try:
        call()
    except Closed:
        pass
    except BaseException as error:
        log_failure(action, error)
        return error
    return None
