# SPDX-License-Identifier: Apache-2.0
"""The search for tables that were dropped, or whose names are misspelled."""

import time
from collections.abc import Callable, Collection

from ._tables import TableSet

# The pause after a lookup lasts _LOOKUP_SECONDS, or _PAUSE_FACTOR times the lookup if that is longer. Lookups delay the
# reader, so they get at most about 5% of the time.
_LOOKUP_SECONDS = 5
_PAUSE_FACTOR = 20
_REASON = "the source has no such table; it was dropped or renamed, or its name is misspelled"


class MissingTables:
    """Looks up the tables outside mirrors with `Connector.describe`. The host does that for those of a mirror.

    A table has two states:

    - It is present at first, and becomes missing when `describe` omits it. It is then reported as unread, which marks
      it, and keeps its rows.
    - It becomes present when `describe` has it again. It then gets a snapshot, which replaces its rows and clears the
      mark.

    The state is stored with the checkpoint, so a table that returns during a restart gets its snapshot too.
    """

    def __init__(self, tables: TableSet, list_names: Callable[[], Collection[str]]) -> None:
        self._tables = tables
        self._list_names = list_names
        self._watched = {follower.source for follower in tables.followers if not follower.mirrored}
        self._due = 0.0

    def look_up(self) -> bool:
        """Runs a lookup if one is due, and returns whether a table has changed its state.

        Call it between two reads, because it may need a lock that the reader holds.
        """
        start = time.monotonic()
        if not self._watched or start < self._due:
            return False
        try:
            missing = self._watched.difference(self._list_names())
        except Exception:  # the reader may work all the same
            return False
        finally:
            end = time.monotonic()
            self._due = end + max(_LOOKUP_SECONDS, _PAUSE_FACTOR * (end - start))

        for name in missing:
            table = self._tables.by_name[name]
            table.report_unread(table._unread or _REASON)  # the reader's own reason stays
        for name in self._tables.missing - missing:
            table = self._tables.by_name[name]
            if table._unread == _REASON:
                table.report_unread("")
            table.request_snapshot()
        return self._tables.set_missing(missing)
