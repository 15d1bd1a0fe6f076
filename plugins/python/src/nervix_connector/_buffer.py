# SPDX-License-Identifier: Apache-2.0
"""Collects the entries of a reader on its own thread."""

from collections.abc import Callable

from ._entries import Entry, Row

MAX_BYTES = 256 << 10
MAX_ENTRIES = 4 << 10


class EntryBuffer:
    """Holds the entries that are not passed to the channel yet, so that a row needs no lock."""

    def __init__(self, put: Callable[[list[Entry], int], None], max_payload: int) -> None:
        """`put` takes entries and the size of their payloads, and blocks under backpressure."""
        self.rows = 0
        """Counts all rows since the source was opened."""
        self._put = put
        self._max_payload = max_payload
        self._entries: list[Entry] = []
        self._bytes = 0

    def add(self, entry: Entry) -> None:
        """Adds an entry other than a row."""
        self._entries.append(entry)

    def add_payload(self, payload: bytes, error_suffix: str = "") -> None:
        """Adds a row, which is a bad one if its payload is too long."""
        if len(payload) > self._max_payload:
            self.add_row(Row(b"", f"the row has {len(payload)} bytes, the limit is {self._max_payload}{error_suffix}"))
        else:
            self.add_row(Row(payload))

    def add_row(self, row: Row) -> None:
        self.rows += 1
        self._entries.append(row)
        self._bytes += len(row.payload or b"")
        if self._bytes >= MAX_BYTES or len(self._entries) >= MAX_ENTRIES:
            self.flush()

    def flush(self) -> None:
        self._put(self._entries, self._bytes)
        self._entries = []
        self._bytes = 0
