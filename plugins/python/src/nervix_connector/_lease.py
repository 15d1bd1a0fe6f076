# SPDX-License-Identifier: Apache-2.0
"""The lease of a source or sink in a cluster."""

import time

from ._errors import LeaseEndedError


class Lease:
    """The period during which a source or sink may work.

    In a cluster, the host renews it as long as a quorum confirms that the node owns the database. When it ends, the SDK
    closes the reader or writer as soon as its current call has returned. On a standalone node it never ends.
    """

    def __init__(self, until: int) -> None:
        self._endless = until == 0
        self._until = until  # in nanoseconds of CLOCK_BOOTTIME
        self._ended = False

    def check(self) -> None:
        """Raises `LeaseEndedError` if the lease has ended. Call it immediately before each visible write."""
        self._seconds_left()

    def _seconds_left(self) -> float | None:
        """Like `check`, but returns the remaining time, or None if there is no limit."""
        if self._endless:
            return None
        left = self._until - time.clock_gettime_ns(time.CLOCK_BOOTTIME)
        if left <= 0:
            self._ended = True
        if self._ended:
            raise LeaseEndedError
        return left / 1e9

    def _renew(self, until: int) -> None:
        """Sets the end. A time in the past revokes the lease for good."""
        self._until = until
        if until <= time.clock_gettime_ns(time.CLOCK_BOOTTIME):
            self._ended = True
