# SPDX-License-Identifier: Apache-2.0
"""What a reader writes to."""

from collections.abc import Mapping, Sequence

from ._buffer import EntryBuffer
from ._encoding import to_json
from ._entries import Barrier, CaughtUp, Checkpoint, Finish, Loading, Row
from ._positions import cursor_limit
from ._tables import TableOutput, TableSet

_BEGIN_SNAPSHOT = b"\xff\x00nervix begin snapshot"
_END_SNAPSHOT = b"\xff\x00nervix end snapshot"


class Output:
    """Receives what a `Reader` reads. The reader of a `Capture` writes its rows to `table` instead.

    A row is a payload in the format of the table's DECODE clause, or a mapping, which becomes a JSON object. Its values
    may include dates, times, decimals, UUIDs and bytes. A datetime without a zone counts as UTC.

    The methods block under backpressure, and raise `Closed` when the source is being closed. Use them only during
    `Reader.read`. A source of changes that has lost its place in the log reads the table again:

        out.begin_snapshot()
        for row in rows:
            out.upsert(row)
        out.end_snapshot()  # deletes all other keys
        out.checkpoint(log_position)
    """

    def __init__(self, buffer: EntryBuffer, last: Checkpoint, tables: TableSet, keyed: bool, deletes: bool) -> None:
        self._buffer = buffer
        self._tables = tables
        self._table_has_key = keyed
        self._table_takes_deletes = deletes
        self._last = last
        self._rows_at_checkpoint = buffer.rows
        self._in_snapshot = last.in_snapshot
        self._caught_up = False
        self._finished = False
        if last.in_snapshot:
            buffer.add(Loading(0, True))

    def insert(self, row: bytes | Mapping[str, object]) -> None:
        """Adds a row. It is the same as `upsert`, for a source whose rows never change."""
        self.upsert(row)

    def upsert(self, row: bytes | Mapping[str, object]) -> None:
        """Replaces the row with the same primary key, or adds one. A table without a key keeps both."""
        self._check_no_capture()
        if not isinstance(row, bytes | Mapping):
            raise TypeError(f"a row must be bytes or a mapping, not {type(row).__name__}")
        payload = row if isinstance(row, bytes) else to_json(row).encode()
        if payload in (_BEGIN_SNAPSHOT, _END_SNAPSHOT):
            self._buffer.add_row(Row(b"", "the row is a reserved payload"))
        else:
            self._buffer.add_payload(payload)

    def delete(self, key: Mapping[str, object]) -> None:
        """Removes a row. `key` has at least the fields of the primary key, such as `{"id": 7}`.

        A table without a key gets a bad row instead.
        """
        self._check_table()
        if self._table_takes_deletes:
            self.upsert({"__deleted": True, **key})
        else:
            self._buffer.add_row(Row(b"", "a delete needs a table with a PRIMARY KEY"))

    def begin_snapshot(self) -> None:
        """Announces all current rows of the source. Queries wait until `end_snapshot`.

        A snapshot may contain checkpoints, and `Reader.read` continues it from their cursors without this call. Calling
        it again starts the snapshot over.
        """
        self._check_table()
        # A crash must not repeat the end of the last snapshot after this beginning, which would empty the table.
        if self._last.in_snapshot and not self._in_snapshot:
            raise RuntimeError("a snapshot began before the checkpoint that must follow the last one")
        self._buffer.add(Barrier())
        self._in_snapshot = True
        self._buffer.add(Loading(0, True))
        self._buffer.add_row(Row(_BEGIN_SNAPSHOT if self._table_takes_deletes else None))

    def end_snapshot(self) -> None:
        """Deletes the rows that were not written since `begin_snapshot`. A table without a key keeps its rows."""
        self._check_table()
        if not self._in_snapshot:
            raise RuntimeError("a snapshot ended that had not begun")
        self._in_snapshot = False
        self._buffer.add_row(Row(_END_SNAPSHOT if self._table_takes_deletes else None))
        self._buffer.add(Loading(0, False))

    def checkpoint(self, cursor: bytes) -> None:
        """Records that `cursor` is the place after the rows so far, and passes those rows on.

        The host stores the cursor once they are durable. It has at most 64 KiB, less 8 bytes for each table beyond 125.
        """
        if not isinstance(cursor, bytes):
            raise TypeError(f"a cursor must be bytes, not {type(cursor).__name__}")
        limit = cursor_limit(len(self._tables.followers))
        if len(cursor) > limit:
            raise ValueError(f"a cursor has {len(cursor)} bytes, the limit is {limit}")
        checkpoint = Checkpoint(cursor, self._in_snapshot, self._tables.checkpoint(cursor))
        if self._buffer.rows > self._rows_at_checkpoint or checkpoint != self._last:
            self._last = checkpoint
            self._rows_at_checkpoint = self._buffer.rows
            self._buffer.add(checkpoint)
        self._buffer.flush()

    def finish(self) -> None:
        """Ends a finite source when `Reader.read` returns."""
        self._finished = True

    @property
    def tables(self) -> Sequence[TableOutput]:
        """The tables that a `Capture` follows. They do not change while the source is open."""
        return tuple(self._tables.by_name.values())

    def table(self, name: str) -> TableOutput:
        """Returns a table of a `Capture`. If the source does not follow it, the result discards its rows."""
        if not self._tables.by_name:
            raise RuntimeError("Output.table needs a source that is declared as a Capture")
        return self._tables.by_name.get(name) or TableOutput(name, self._tables)

    def _check_no_capture(self) -> None:
        if self._tables.by_name:
            raise RuntimeError("the reader of a Capture must write to Output.table")

    def _check_table(self) -> None:
        self._check_no_capture()
        if self._table_has_key and not self._table_takes_deletes:
            raise RuntimeError(
                "a table with DECODE DEBEZIUM, or a column __deleted or __op, takes no deletes and snapshots"
            )

    def _end_read(self, rows_before: int) -> None:
        """Follows a call of `Reader.read` that began with this value of `EntryBuffer.rows`."""
        if self._buffer.rows > self._rows_at_checkpoint:
            raise RuntimeError("the reader returned without a checkpoint after its last row")
        idle = self._buffer.rows == rows_before
        if self._finished:
            self._buffer.add(Finish())
        elif idle and not self._caught_up:
            self._buffer.add(CaughtUp())
        self._caught_up = idle
        self._buffer.flush()
