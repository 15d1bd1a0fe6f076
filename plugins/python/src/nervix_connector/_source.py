# SPDX-License-Identifier: Apache-2.0
"""The channel of a source."""

import contextlib
import threading
import time
from collections import deque
from collections.abc import Callable, Collection
from typing import override

import pyarrow

from . import _buffer
from . import connector_pb2 as pb
from ._buffer import EntryBuffer
from ._channel import Channel
from ._connector import OFFSET_COLUMN, Capture, Reader, Replay, Source
from ._entries import Entry
from ._errors import Closed
from ._lease import Lease
from ._missing import MissingTables
from ._output import Output
from ._positions import partitions_at, rows_in, rows_through, stored_place
from ._sequencer import Delivery, Sequencer
from ._tables import TableSet
from ._wire import REDELIVERY, Connection, Frame, Kind

# The interval between the reads of an idle source doubles from the first to the second, in seconds.
_MIN_IDLE_INTERVAL = 0.001
_MAX_IDLE_INTERVAL = 0.032

# A reader counts as stalled after the first of these without a sign of life. The second is the time between checks.
_STALL_SECONDS = 60
_STALL_CHECK_SECONDS = 5
_STALL_REASON = "the connector's reader has not returned or written a checkpoint for over a minute"

_ROW_OVERHEAD_BYTES = 1 << 20  # what a frame needs beside its longest payload


class SourceChannel(Channel[Reader]):
    """Calls a reader, and sends its rows as the host's credit allows.

    A second thread sends, so that a rejected row is redelivered while the reader waits for input. If that thread fails,
    the reader's `Output` raises `Closed`, and the channel then reports the failure.
    """

    def __init__(
        self,
        connection: Connection,
        source: Source | Capture,
        request: pb.OpenSourceRequest,
        host: pb.ConfigureRequest,
        list_tables: Callable[[], Collection[str]] | None = None,
    ) -> None:
        """Raises `DefinitiveError` if the request does not suit the source. `list_tables` returns their names."""
        super().__init__(connection, request.channel, Lease(request.lease))
        place = stored_place(request)
        self.partitions = partitions_at(place)
        self._host = host
        self._buffer = EntryBuffer(self._put, max(host.max_body_bytes - _ROW_OVERHEAD_BYTES, host.max_body_bytes // 2))
        tables = TableSet(self._buffer)

        # A table restores the order of changes by their numbers. Without those, a redelivered one could undo a later.
        self._redelivers_only_last = False
        if isinstance(source, Capture):
            next_number = max(place.durable_rows, rows_in(request.verify))  # no table may see a number twice
        elif source.replay is Replay.DETERMINISTIC:
            next_number = place.rows_at_checkpoint
        else:
            next_number = place.durable_rows
            self._redelivers_only_last = request.ordered

        # These are guarded by _changed.
        self._sequencer = Sequencer(next_number, place.durable_rows)
        self._rejected: deque[bytes] = deque()
        self._credit_batches = self._credit_bytes = self._credit_rows = 0
        self._reading = True
        self._send_failure: Exception | None = None
        self._alive_at: float | None = None  # None while the reader waits for the SDK, and once it has finished
        self._shown_stall = False

        self._encoder = _BatchEncoder(OFFSET_COLUMN in request.metadata)
        if isinstance(source, Capture):
            tables.follow(request.options.get("tables", ""), place.checkpoint, place.durable_rows)
        self._output = Output(self._buffer, place.checkpoint, tables, request.ordered, request.changes)
        self._missing = MissingTables(tables, list_tables) if list_tables else None

    def reject(self, position: bytes) -> None:
        """Queues a row for redelivery."""
        with self._changed:
            self._rejected.append(position)
            self._changed.notify_all()

    @override
    def _take(self, frame: Frame) -> None:
        if frame.kind == Kind.GRANT:
            self._credit_batches += frame.number
            self._credit_bytes += frame.argument
            self._credit_rows += int.from_bytes(frame.body, "little", signed=True)
        elif frame.kind == Kind.ACKNOWLEDGE:
            self._sequencer.acknowledge(frame.body)

    @override
    def _serve(self, driver: Reader) -> None:
        sender = threading.Thread(target=self._send_all, name=f"sender {self.number}", daemon=True)
        sender.start()
        try:
            self._read_all(driver)
        except Closed:
            if self._send_failure:
                raise self._send_failure from None
        except Exception:
            # The checkpoints before a lasting failure must still reach the host.
            with self._changed, contextlib.suppress(Closed):
                self._alive_at = None
                self._wait_for_sender(self._sequencer.drained)
            raise
        finally:
            with self._changed:
                self._reading = False
                self._changed.notify_all()
            sender.join()

    def _read_all(self, reader: Reader) -> None:
        interval = 0.0
        self._buffer.flush()
        while not self._output._finished:
            rows_before = self._buffer.rows
            began = time.monotonic()
            reader.read(self._output._last.cursor, self._output)
            tables_changed = self._missing is not None and self._missing.look_up()
            self._output._end_read(rows_before)
            if tables_changed and not self._output._finished:  # an idle reader may write no checkpoint
                self._output.checkpoint(self._output._last.cursor)
            if self._buffer.rows > rows_before:
                interval = 0
            else:
                interval = min(max(2 * interval, _MIN_IDLE_INTERVAL), _MAX_IDLE_INTERVAL)
                time.sleep(max(0, began + interval - time.monotonic()))
        with self._changed:
            self._alive_at = None
            self._wait_for_sender(lambda: False)  # it still redelivers

    def _put(self, entries: list[Entry], payload_bytes: int) -> None:
        sequencer = self._sequencer
        with self._changed:
            self._alive_at = None
            self._wait_for_sender(
                lambda: sequencer.unsent_bytes < _buffer.MAX_BYTES and len(sequencer.unsent) < _buffer.MAX_ENTRIES
            )
            self._alive_at = time.monotonic()
            if entries:
                sequencer.extend(entries, payload_bytes)
                self._changed.notify_all()

    def _wait_for_sender(self, ready: Callable[[], bool]) -> None:
        """Waits until `ready` returns true, or raises `Closed` if nothing more is sent. The caller holds `_changed`."""
        self._changed.wait_for(lambda: self._closing or self._send_failure or ready())
        if self._closing or self._send_failure:
            raise Closed

    def _send_all(self) -> None:
        try:
            while True:
                with self._changed:
                    self._wait(
                        lambda: not self._reading or self._can_send() or self._stalled() != self._shown_stall,
                        _STALL_CHECK_SECONDS,
                    )
                    if not self._reading:
                        return
                    stalled = self._stalled()
                    delivery = self._next_delivery() if self._can_send() else None
                    self._changed.notify_all()
                if stalled != self._shown_stall:
                    self._shown_stall = stalled
                    self._send_notice(pb.Notice(transient=_STALL_REASON if stalled else ""))
                if delivery is not None:
                    self._send(delivery)
        except Closed:
            pass
        except Exception as error:
            with self._changed:
                self._send_failure = error
                self._changed.notify_all()

    def _stalled(self) -> bool:
        return self._alive_at is not None and time.monotonic() - self._alive_at >= _STALL_SECONDS

    def _can_send(self) -> bool:
        if self._credit_batches <= 0 or self._credit_bytes <= 0:
            return False
        return bool(self._rejected) or (self._credit_rows > 0 and self._sequencer.ready())

    def _next_delivery(self) -> Delivery:
        if not self._rejected:
            return self._sequencer.take(min(self._host.batch_rows, self._credit_rows), self._host.batch_bytes)
        position = self._rejected.popleft()
        if self._redelivers_only_last and rows_through(position) < self._sequencer.next_number:
            raise RuntimeError("a change has failed, so the source is read again from its last checkpoint")
        return self._sequencer.redeliver(position)

    def _send(self, delivery: Delivery) -> None:
        self._send_notice(delivery.before)
        if delivery:
            index, schema, body = self._encoder.encode(delivery)
            with self._changed:
                self._credit_batches -= 1
                self._credit_bytes -= len(body)
                self._credit_rows -= 0 if delivery.redelivery else len(delivery)
            if schema:
                self._connection.send(Kind.SCHEMA, self.number, schema, number=index)
            flags = REDELIVERY if delivery.redelivery else 0
            self._connection.send(Kind.BATCH, self.number, body, flags=flags, number=index, argument=len(delivery))
        self._send_notice(delivery.after)
        if delivery.finished:
            self._connection.send(Kind.FINISHED, self.number)

    def _send_notice(self, notice: pb.Notice) -> None:
        if body := notice.SerializeToString():
            self._connection.send(Kind.NOTICE, self.number, body)


class _BatchEncoder:
    """Encodes the batches of one channel as Arrow messages. Only schema 1 has the column of errors."""

    def __init__(self, with_offsets: bool) -> None:
        self._with_offsets = with_offsets
        self._sent_schemas: set[int] = set()

    def encode(self, delivery: Delivery) -> tuple[int, bytes, bytes]:
        """Returns the index of the schema, its message unless that was returned before, and the batch's message."""
        index = 1 if any(delivery.errors) else 0
        fields = [pyarrow.field(name, pyarrow.binary(), nullable=False) for name in ("payload", "position")]
        columns: list[object] = [delivery.payloads, delivery.positions]
        if index == 1:
            fields.append(pyarrow.field("error", pyarrow.string()))
            columns.append(delivery.errors)
        if self._with_offsets:
            fields.append(pyarrow.field(OFFSET_COLUMN, pyarrow.int64(), nullable=False))
            columns.append([max(rows_through(position) - 1, 0) for position in delivery.positions])
        schema = pyarrow.schema(fields)
        schema_message = b"" if index in self._sent_schemas else schema.serialize().to_pybytes()
        self._sent_schemas.add(index)
        return index, schema_message, pyarrow.record_batch(columns, schema=schema).serialize().to_pybytes()
