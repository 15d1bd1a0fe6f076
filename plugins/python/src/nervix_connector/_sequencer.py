# SPDX-License-Identifier: Apache-2.0
"""Turns the entries of a reader into batches. It does no I/O."""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field

from . import connector_pb2 as pb
from ._entries import Barrier, CaughtUp, Checkpoint, Entry, Finish, Loading, Progress, Row, Unread
from ._positions import ROW_PARTITION, checkpoint_position, row_position, rows_through


@dataclass
class Delivery:
    """A batch, which may be empty, with the notices that precede and follow it."""

    before: pb.Notice = field(default_factory=pb.Notice)
    payloads: list[bytes] = field(default_factory=list)
    positions: list[bytes] = field(default_factory=list)
    errors: list[str | None] = field(default_factory=list)
    after: pb.Notice = field(default_factory=pb.Notice)
    redelivery: bool = False
    finished: bool = False

    def __len__(self) -> int:
        return len(self.positions)

    def add(self, row: Row, position: bytes) -> None:
        if row.payload is None:
            self.before.progress.append(len(self))
        self.payloads.append(row.payload or b"")
        self.positions.append(position)
        self.errors.append(row.error)


class Sequencer:
    """Numbers the rows of a reader from 0, and keeps them until they are acknowledged.

    A batch ends with the last checkpoint among its entries. The host can therefore store a position beyond that
    checkpoint, such as 130 rows with a cursor after 100. After a crash, the reader starts at the cursor. If its replay
    is deterministic, `next_number` is 100 and its first 30 rows are skipped. Otherwise `next_number` is 130, and they
    are delivered again.
    """

    def __init__(self, next_number: int, durable_rows: int) -> None:
        self.next_number = next_number
        self.unsent: deque[Entry] = deque()
        self.unsent_bytes = 0
        self._durable_rows = durable_rows
        self._kept: deque[Row] = deque()  # sent and not acknowledged; the last one precedes next_number
        self._last_position = b""  # that was sent, until it is acknowledged
        self._due_checkpoint = b""  # the position of one for which the last batch had no room
        self._finished = False
        self._loading: set[int] = set()  # the tables whose snapshot runs, as far as the host knows
        self._snapshots: dict[int, pb.SnapshotProgress] = {}

    def extend(self, entries: Iterable[Entry], payload_bytes: int) -> None:
        self.unsent.extend(entries)
        self.unsent_bytes += payload_bytes

    def drained(self) -> bool:
        return not self.unsent and not self._due_checkpoint

    def ready(self) -> bool:
        """Reports whether `take` would make progress."""
        if self._due_checkpoint:
            return True
        return bool(self.unsent) and not (isinstance(self.unsent[0], Barrier) and self._last_position)

    def take(self, max_rows: int, max_bytes: int) -> Delivery:
        """Returns the next batch. `max_rows` is at least 1, and the last row may exceed `max_bytes`."""
        delivery = Delivery()
        if not self._due_checkpoint:
            self._fill(delivery, max_rows, max_bytes)
        if self._due_checkpoint and len(delivery) < max_rows:
            delivery.add(Row(None), self._due_checkpoint)
            self._last_position = self._due_checkpoint
            self._due_checkpoint = b""
        self._loading.difference_update(delivery.after.loaded)
        delivery.finished = self._finished
        return delivery

    def redeliver(self, position: bytes) -> Delivery:
        """Returns a batch with a rejected row."""
        index = rows_through(position) - 1 - self.next_number
        if not -len(self._kept) <= index < 0:
            raise LookupError("the rejected row is no longer in memory")
        delivery = Delivery(redelivery=True, finished=self._finished)
        delivery.add(self._kept[index], position)
        return delivery

    def acknowledge(self, position: bytes) -> None:
        self._durable_rows = max(self._durable_rows, rows_through(position))
        if position == self._last_position:
            self._last_position = b""
        while self._kept and len(self._kept) > self.next_number - self._durable_rows:
            self._kept.popleft()

    def _fill(self, delivery: Delivery, max_rows: int, max_bytes: int) -> None:
        checkpoint: tuple[Checkpoint, int] | None = None
        bytes_before = self.unsent_bytes
        while self.unsent:
            match entry := self.unsent[0]:
                case Row():
                    # The last row of the batch is left for a checkpoint.
                    if delivery and (len(delivery) >= max_rows - 1 or bytes_before - self.unsent_bytes >= max_bytes):
                        break
                    self._add_row(delivery, entry)
                case Checkpoint():
                    checkpoint = (entry, self.next_number)
                case Barrier() if checkpoint or self._last_position:
                    break
                case Unread() if delivery:
                    break  # its notice would precede these rows, so an earlier snapshot would seem to repair the gap
                case CaughtUp() | Finish() if checkpoint and len(delivery) >= max_rows:
                    break  # they must follow the checkpoint, which is left for the next batch
                case _:
                    self._report(delivery, entry)
            self.unsent.popleft()
        if checkpoint:
            self._due_checkpoint = checkpoint_position(*checkpoint, max(self.next_number, self._durable_rows))
        if delivery.before.HasField("capture"):
            delivery.before.capture.snapshots.extend(self._snapshots[table] for table in sorted(self._snapshots))

    def _add_row(self, delivery: Delivery, row: Row) -> None:
        self.unsent_bytes -= len(row.payload or b"")
        self.next_number += 1
        if self.next_number > self._durable_rows:
            self._last_position = row_position(self.next_number)
            self._kept.append(row)
            delivery.add(row, self._last_position)
        del delivery.after.caught_up[:]

    def _report(self, delivery: Delivery, entry: Entry) -> None:
        match entry:
            case CaughtUp():
                delivery.after.caught_up[:] = [0, ROW_PARTITION]  # 0 says that there are no further partitions
            case Finish():
                self._finished = True
            case Loading(table, running):
                if table in delivery.after.loaded:
                    delivery.after.loaded.remove(table)
                if running and table not in self._loading:
                    self._loading.add(table)
                    delivery.before.loading.append(table)
                elif not running and table in self._loading:
                    delivery.after.loaded.append(table)
            case Progress(table, name, state, rows):
                self._snapshots[table] = pb.SnapshotProgress(table=name, state=state, rows=rows)
                delivery.before.capture.retained_bytes = -1  # unknown
            case Unread(name, reason, suffix):
                delivery.before.unread[name] = reason
                if reason:  # only a gap marks the table
                    delivery.before.gaps.add(reason=f"{name}: {reason}{suffix}")
