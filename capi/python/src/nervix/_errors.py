# SPDX-License-Identifier: Apache-2.0
"""The package's exceptions."""

import threading
from typing import Literal

Outcome = Literal["refused", "failed", "unknown"]

# Set before the connections that are still open at exit are closed.
exiting = threading.Event()


class Error(Exception):
    """A failed call. Its text is the full report, with the location and advice.

    Attributes:
        code: A stable name, such as "domain.stopped".
        message: The cause in one line.
        sqlstate: The code of the PostgreSQL port, such as "23505", or None if this package has found the error.
        retryable: Whether the same call may succeed later.
        reference: The idempotency key of a statement, for Connection.execute.
        outcome: Set by a send. After "refused", no row has entered the pipeline. After "failed" or
            "unknown", sending the rows again may duplicate some.
    """

    __module__ = "nervix"

    def __init__(self, code: str, message: str, report: str = "") -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.report = report or f"{message} [{code}]"
        self.sqlstate: str | None = None
        self.retryable = False
        self.reference: str | None = None
        self.outcome: Outcome | None = None

    def __str__(self) -> str:
        return f"{self.report} (outcome: {self.outcome})" if self.outcome else self.report


class Timeout(Error, TimeoutError):
    """The timeout of a call has expired. The code is "call.timeout"."""

    __module__ = "nervix"

    def __init__(self, code: str = "call.timeout", message: str = "the call timed out") -> None:
        super().__init__(code, message)
        self.retryable = True


def closed_error(what: str) -> BaseException:
    if exiting.is_set() and threading.current_thread().daemon:
        return SystemExit()  # ends the thread without a traceback
    return Error("session.closed", f"the {what} is closed")


def is_failure(exception: object) -> bool:
    """Reports whether the exception that ends a with block, if any, is other than sys.exit(0)."""
    if isinstance(exception, SystemExit):
        return exception.code not in (None, 0)
    return exception is not None


def invalid_batch(problem: str) -> Error:
    return Error("batch.invalid", problem)
