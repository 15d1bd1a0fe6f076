# SPDX-License-Identifier: Apache-2.0
"""The exceptions that pass between a connector and the SDK."""

import logging

# The host shows less of a reason, after it has removed the secrets.
_MAX_REASON_CHARACTERS = 8 << 10


class DefinitiveError(Exception):
    """A failure that a retry cannot fix, such as an invalid option. When a source is first opened, it fails START."""


class LeaseEndedError(Exception):
    """The `Lease` has ended, so another node may have opened the source or sink."""

    def __init__(self) -> None:
        super().__init__("the lease of this node has ended, so another node may have taken its place")


class Closed(BaseException):
    """Raised by an `Output` whose source is being closed. Like `KeyboardInterrupt`, it passes `except Exception`."""


def reason_of(error: BaseException) -> str:
    """Returns the text with which the host reports an exception."""
    text = str(error)
    if not text or not isinstance(error, DefinitiveError | LeaseEndedError):
        text = f"{type(error).__name__}: {text}"
    return text[:_MAX_REASON_CHARACTERS].encode(errors="replace").decode()


def log_failure(action: str, error: BaseException) -> None:
    """Logs the traceback of an exception, unless its text explains it."""
    if not isinstance(error, DefinitiveError | LeaseEndedError):
        logging.getLogger(__package__).error("%s has failed", action, exc_info=error)
