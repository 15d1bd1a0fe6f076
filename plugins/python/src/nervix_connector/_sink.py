# SPDX-License-Identifier: Apache-2.0
"""The channel of a sink."""

import struct
from collections import deque
from typing import override

import pyarrow
import pyarrow.ipc

from ._channel import Channel
from ._connector import Writer
from ._errors import DefinitiveError, reason_of
from ._lease import Lease
from ._requests import Batch
from ._wire import Connection, Frame, Kind

_VALUE_PREFIX = "values."
_MAX_REASON_BYTES = 512
_MAX_FAILURE_BYTES = 4096


class SinkChannel(Channel[Writer]):
    """Passes each attempt of the host to a writer, and answers it."""

    def __init__(self, connection: Connection, number: int, lease: Lease) -> None:
        super().__init__(connection, number, lease)
        self._frames: deque[Frame] = deque()
        self._schema = pyarrow.schema([("id", pyarrow.uint64()), ("payload", pyarrow.binary())])

    @override
    def _take(self, frame: Frame) -> None:
        if frame.kind in (Kind.SCHEMA, Kind.BATCH):
            self._frames.append(frame)

    @override
    def _serve(self, driver: Writer) -> None:
        while True:
            with self._changed:
                self._wait(lambda: self._frames)
                frame = self._frames.popleft()
            if frame.kind == Kind.SCHEMA:
                self._schema = pyarrow.ipc.read_schema(pyarrow.py_buffer(frame.body))
            else:
                self._write(driver, frame)

    def _write(self, writer: Writer, frame: Frame) -> None:
        columns = pyarrow.ipc.read_record_batch(pyarrow.py_buffer(frame.body), self._schema)
        names = [name for name in columns.schema.names if name.startswith(_VALUE_PREFIX)]
        values = columns.select(names).rename_columns([name.removeprefix(_VALUE_PREFIX) for name in names])
        ids = columns["id"].to_pylist()
        batch = Batch(columns["payload"].to_pylist(), values)
        try:
            self.lease.check()
            writer.write(batch)
        except Exception as error:
            self._connection.send(Kind.ANSWER, self.number, _answer([], error), argument=frame.argument)
            raise
        answer = _answer(_outcomes(ids, batch._rejected), None)
        self._connection.send(Kind.ANSWER, self.number, answer, argument=frame.argument)


def _outcomes(ids: list[int], rejected: dict[int, str]) -> list[tuple[int, int, str]]:
    """Returns ranges of ids, each with the reason of its rejection or an empty text."""
    outcomes = []
    start = 0
    for index in [*sorted(rejected), len(ids)]:
        if start < index:
            outcomes.append((ids[start], ids[index - 1], ""))
        if index in rejected:
            outcomes.append((ids[index], ids[index], rejected[index]))
        start = index + 1
    return outcomes


def _answer(outcomes: list[tuple[int, int, str]], failure: Exception | None) -> bytes:
    """Encodes the body of an ANSWER frame."""
    parts = [struct.pack("<I", len(outcomes))]
    for first, last, reason in outcomes:
        parts += [struct.pack("<QQ", first, last), _text(reason, _MAX_REASON_BYTES)]
    parts.append(_text(reason_of(failure) if failure else "", _MAX_FAILURE_BYTES))
    parts.append(struct.pack("<?I", isinstance(failure, DefinitiveError), 0))
    return b"".join(parts)


def _text(text: str, limit: int) -> bytes:
    encoded = text.encode(errors="replace")[:limit]
    return struct.pack("<H", len(encoded)) + encoded
