# SPDX-License-Identifier: Apache-2.0
"""The search for tables whose names are misspelled."""

import time
from collections.abc import Callable, Collection

from ._tables import TableSet

_LOOKUP_SECONDS = 5
_REASON = "the source has no such table; check its spelling and case"


class MissingTables:
    """Tells an empty table from one that the source lacks. A reader finds no row in either.

    A table that `Connector.describe` omits is reported as unread, and looked up again every `_LOOKUP_SECONDS`. Once it
    exists, it gets a snapshot. The tables of a mirror are left to the host.
    """

    def __init__(self, tables: TableSet, list_names: Callable[[], Collection[str]]) -> None:
        self._tables = tables
        self._list_names = list_names
        self._unconfirmed = {follower.source for follower in tables.followers if not follower.mirrored}
        self._reported = False
        self._due = 0.0

    def look_up(self) -> None:
        """Runs a lookup if one is due. Call it between two reads, because it may need a lock that the reader holds."""
        if not self._unconfirmed or time.monotonic() < self._due:
            return
        try:
            found = self._unconfirmed.intersection(self._list_names())
        except Exception:  # the reader may work all the same
            if not self._reported:
                self._unconfirmed.clear()
            return
        finally:
            self._due = time.monotonic() + _LOOKUP_SECONDS

        self._unconfirmed -= found
        if self._reported:
            for name in found:
                self._tables.by_name[name].report_unread("")
                self._tables.by_name[name].request_snapshot()
        else:
            self._reported = True
            for name in self._unconfirmed:
                self._tables.by_name[name].report_unread(_REASON)
