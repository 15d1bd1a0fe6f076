# SPDX-License-Identifier: Apache-2.0
"""The tables of a capture, and the states of their snapshots."""

import enum
import hashlib
import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ._buffer import EntryBuffer
from ._encoding import to_json
from ._entries import Barrier, Checkpoint, Loading, Progress, Unread
from ._errors import DefinitiveError

ONLY_TABLES = "this source feeds only SQL tables that have a key and no DECODE"

_PROGRESS_ROWS = 10_000  # of a snapshot, between two reports
_STATE_MASK = 3
_STATE_MISSING = 3  # is stored for _Snapshot.COMPLETE if the table is in TableSet.missing


class _Change(enum.IntEnum):
    """The values of the field _change."""

    UPSERT = 1
    READ = 3
    DELETE = 4
    BEGIN_SNAPSHOT = 8
    END_SNAPSHOT = 9
    RESUME = 10


class _Snapshot(enum.IntEnum):
    """How far the snapshot of a table is. The numbers are stored, and DESCRIBE shows the names."""

    WAITING = 0
    RUNNING = 1
    COMPLETE = 2


class _Column(NamedTuple):
    name: str
    member: str  # its name in a change
    key: bool
    text: bool


class _Follower:
    """A SQL table that follows a table of the source."""

    def __init__(self, number: int, declared: dict[str, Any], stored: Mapping[int, _Snapshot]) -> None:
        self.number = number
        self.source: str = declared["source"]
        self.mirrored = bool(declared.get("mirrored"))
        self.columns = [
            _Column(c["name"], c["member"], c.get("key", False), c["form"] == "text" and not c.get("list"))
            for c in declared["columns"]
        ]
        self.identity = _identity(declared)
        initial = _Snapshot.WAITING if declared.get("snapshot") else _Snapshot.COMPLETE
        self.snapshot = stored.get(self.identity, initial)
        self.checkpointed = self.snapshot
        # A checkpoint within a snapshot may still be the last durable one.
        self.resumable = self.snapshot is _Snapshot.RUNNING
        self.snapshot_rows = 0

    def encode(self, change: _Change, row: Mapping[str, object]) -> bytes:
        """Copies only the columns, so that no row can set the fields of a change."""
        fields: dict[str, object] = {"_table": self.number, "_change": change}
        for column in self.columns:
            if change is _Change.DELETE and not column.key:
                continue
            value = row.get(column.name)
            if not self.mirrored and column.name not in row:
                value = next((row[name] for name in row if name.lower() == column.name.lower()), None)
            if column.text and not isinstance(value, str | None):
                text = to_json(value)
                value = value if text.startswith('"') else text
            fields[column.member] = value
        return to_json(fields).encode()


def _identity(declared: dict[str, Any]) -> int:
    """Returns a hash that changes whenever a SQL table needs all rows again."""
    columns = [(c["name"], c["form"], c.get("list", False)) for c in declared["columns"]]
    text = json.dumps([declared["id"], declared["source"], declared.get("snapshot", False), columns])
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:8]) & ~_STATE_MASK


class TableSet:
    """All tables of a capture. It is empty for another source."""

    def __init__(self, buffer: EntryBuffer) -> None:
        self.buffer = buffer
        self.followers: list[_Follower] = []
        self.by_name: dict[str, TableOutput] = {}
        self.missing: set[str] = set()  # the tables that the source lacks; see MissingTables
        self._cursor = b""  # of the last checkpoint
        self._states: tuple[int, ...] | None = ()  # for the next checkpoint; None after a change

    def follow(self, option: str, last: Checkpoint, durable_rows: int) -> None:
        """Adds the tables of the option "tables", and the first change, which cancels those that are not durable."""
        declarations = json.loads(option or "[]")
        if not declarations:
            raise DefinitiveError(ONLY_TABLES)
        stored = {word & ~_STATE_MASK: _Snapshot(min(word & _STATE_MASK, _Snapshot.COMPLETE)) for word in last.tables}
        missing = {word & ~_STATE_MASK for word in last.tables if word & _STATE_MASK == _STATE_MISSING}
        self._cursor = last.cursor
        for number, declared in enumerate(declarations, 1):
            if declared.get("keyless"):
                raise DefinitiveError(f"a Reader cannot follow {declared['source']}, which has no key")
            follower = _Follower(number, declared, stored)
            self.followers.append(follower)
            if follower.identity in missing:
                self.missing.add(follower.source)
            self.by_name.setdefault(follower.source, TableOutput(follower.source, self))._followers.append(follower)
            self.set_snapshot(follower, follower.snapshot)
        resume = {"_table": 0, "_change": _Change.RESUME, "_number": max(durable_rows, 1) - 1}
        self.buffer.add_payload(to_json(resume).encode())

    def checkpoint(self, cursor: bytes) -> tuple[int, ...]:
        """Returns the states for a new checkpoint."""
        self._cursor = cursor
        if self._states is None:
            for follower in self.followers:
                follower.checkpointed = follower.snapshot
                follower.resumable |= follower.snapshot is _Snapshot.RUNNING
            self._states = self._checkpointed_states()
        return self._states

    def set_snapshot(self, follower: _Follower, state: _Snapshot) -> None:
        if state is not _Snapshot.COMPLETE:
            follower.snapshot_rows = 0
        follower.snapshot = state
        self._states = None
        self.buffer.add(Loading(follower.number, state is not _Snapshot.COMPLETE))
        self.report_progress(follower)

    def set_missing(self, names: set[str]) -> bool:
        """Replaces `missing`, and returns whether it has changed."""
        if names == self.missing:
            return False
        self.missing = names
        self._states = None
        return True

    def report_progress(self, follower: _Follower) -> None:
        state = follower.snapshot.name.lower()
        self.buffer.add(Progress(follower.number, follower.source, state, follower.snapshot_rows))

    def abandon_snapshot(self, follower: _Follower) -> None:
        """Precedes the beginning of a snapshot.

        If a crash then resumed an earlier snapshot, the end of that would delete the rows before its cursor. So the
        last checkpoint is repeated with the snapshot as waiting, and the beginning waits until that is durable.
        """
        if follower.checkpointed is _Snapshot.RUNNING:
            follower.checkpointed = _Snapshot.WAITING
            self.buffer.add(Checkpoint(self._cursor, tables=self._checkpointed_states()))
        if follower.resumable:
            follower.resumable = False
            self.buffer.add(Barrier())

    def add_bound(self, follower: _Follower, change: _Change) -> None:
        self.buffer.add_payload(to_json({"_table": follower.number, "_change": change}).encode())

    def _checkpointed_states(self) -> tuple[int, ...]:
        return tuple(follower.identity | self._stored_state(follower) for follower in self.followers)

    def _stored_state(self, follower: _Follower) -> int:
        if follower.checkpointed is _Snapshot.COMPLETE and follower.source in self.missing:
            return _STATE_MISSING
        return follower.checkpointed


class TableOutput:
    """The part of an `Output` for one table of a `Capture`.

    A row maps the names of columns to values, as in `Output`. A missing column is null, and a text column takes any
    other value as its JSON.

    The SDK stores with each checkpoint how far the snapshot of each table is. A table needs one when it is new, has got
    a column or was reset. Queries of the table wait until it is complete. So each read starts like this:

        for table in out.tables:
            if table.needs_snapshot:
                table.begin_snapshot()
                for row in all_rows(table.name):
                    table.upsert(row)
                table.end_snapshot()

    It then writes the changes that follow its cursor, which must not be later than the snapshots.
    """

    def __init__(self, name: str, tables: TableSet) -> None:
        self.name = name
        self._tables = tables
        self._followers: list[_Follower] = []  # most tables have one
        self._unread = ""

    @property
    def columns(self) -> Sequence[str]:
        """The names of the columns that are read."""
        return tuple(dict.fromkeys(column.name for follower in self._followers for column in follower.columns))

    @property
    def needs_snapshot(self) -> bool:
        """Whether the table waits for `end_snapshot`."""
        return any(follower.snapshot is not _Snapshot.COMPLETE for follower in self._followers)

    @property
    def in_snapshot(self) -> bool:
        """Whether a snapshot has begun and not ended. A reader whose cursor has its place in it may continue there."""
        return bool(self._followers) and all(follower.snapshot is _Snapshot.RUNNING for follower in self._followers)

    def insert(self, row: Mapping[str, object]) -> None:
        """Adds a row. It is the same as `upsert`."""
        self.upsert(row)

    def upsert(self, row: Mapping[str, object]) -> None:
        """Replaces the row with the same primary key, or adds one."""
        for follower in self._followers:
            if follower.snapshot is not _Snapshot.RUNNING:
                self._write(follower, _Change.UPSERT, row)
                continue
            self._write(follower, _Change.READ, row)
            follower.snapshot_rows += 1
            if follower.snapshot_rows % _PROGRESS_ROWS == 0:
                self._tables.report_progress(follower)

    def delete(self, key: Mapping[str, object]) -> None:
        """Removes a row. `key` has at least the columns of the primary key."""
        for follower in self._followers:
            self._write(follower, _Change.DELETE, key)

    def request_snapshot(self) -> None:
        """Makes the table need a new snapshot. Call it if changes may have been missed."""
        for follower in self._followers:
            self._tables.set_snapshot(follower, _Snapshot.WAITING)

    def begin_snapshot(self) -> None:
        """Announces all current rows of the table. Changes of any table may come between them."""
        for follower in self._followers:
            self._tables.abandon_snapshot(follower)
            self._tables.set_snapshot(follower, _Snapshot.RUNNING)
            self._tables.add_bound(follower, _Change.BEGIN_SNAPSHOT)

    def end_snapshot(self) -> None:
        """Deletes the rows that were not written since `begin_snapshot`."""
        for follower in self._followers:
            if follower.snapshot is not _Snapshot.RUNNING:
                raise RuntimeError(f"a snapshot of {self.name} ended that had not begun")
            self._tables.add_bound(follower, _Change.END_SNAPSHOT)
            self._tables.set_snapshot(follower, _Snapshot.COMPLETE)

    def report_unread(self, reason: str) -> None:
        """Tells users why the changes of the table cannot be read, until a call with an empty reason.

        The table is marked as incomplete until it has had another snapshot.
        """
        if reason == self._unread:
            return
        self._unread = reason
        for follower in self._followers:
            self._tables.buffer.add(Unread(f"changes of {self.name}", reason, self._error_suffix(follower)))

    def _write(self, follower: _Follower, change: _Change, row: Mapping[str, object]) -> None:
        self._tables.buffer.add_payload(follower.encode(change, row), self._error_suffix(follower))

    def _error_suffix(self, follower: _Follower) -> str:
        """With several tables, the host finds that of a bad row or a gap at the end of its reason."""
        return f"; _table={follower.number}" if len(self._tables.followers) > 1 else ""
