# SPDX-License-Identifier: Apache-2.0
"""The positions that the host stores for a reader. The Go SDK uses the same format.

There are two partitions, so that only checkpoints carry a cursor. Each position begins with the count of the rows that
were sent up to it, and ends with the number of its partition.
"""

import struct
from collections.abc import Iterable
from typing import NamedTuple

from . import connector_pb2 as pb
from ._entries import Checkpoint
from ._errors import DefinitiveError

ROW_PARTITION = 1
CHECKPOINT_PARTITION = 2

_ROW = struct.Struct("<QI")
_CHECKPOINT_HEADER = struct.Struct("<QQB")
_IN_SNAPSHOT = 1
_HAS_TABLES = 2

_MAX_CURSOR_BYTES = 64 << 10
_MAX_POSITION_BYTES = 65 << 10


class Place(NamedTuple):
    """Where a source resumes."""

    checkpoint: Checkpoint
    rows_at_checkpoint: int
    durable_rows: int
    """It may exceed `rows_at_checkpoint`, because the host also stores the positions of rows."""


def cursor_limit(tables: int) -> int:
    """Returns the greatest size of a cursor beside the states of some tables."""
    return min(_MAX_CURSOR_BYTES, _MAX_POSITION_BYTES - _CHECKPOINT_HEADER.size - 2 - 8 * tables - 4)


def row_position(rows: int) -> bytes:
    return _ROW.pack(rows, ROW_PARTITION)


def checkpoint_position(checkpoint: Checkpoint, rows_at_checkpoint: int, sent_rows: int) -> bytes:
    flags = _IN_SNAPSHOT if checkpoint.in_snapshot else 0
    tables = b""
    if count := len(checkpoint.tables):
        flags = _HAS_TABLES
        tables = struct.pack(f"<H{count}Q", count, *checkpoint.tables)
    header = _CHECKPOINT_HEADER.pack(sent_rows, rows_at_checkpoint, flags)
    return header + tables + checkpoint.cursor + struct.pack("<I", CHECKPOINT_PARTITION)


def rows_through(position: bytes) -> int:
    """Returns how many rows were sent up to a position of either partition."""
    return int.from_bytes(position[:8], "little")


def rows_in(partitions: Iterable[pb.Partition]) -> int:
    """Returns the count in the partition of rows, or 0."""
    return max((rows_through(p.position) for p in partitions if p.number == ROW_PARTITION), default=0)


def stored_place(request: pb.OpenSourceRequest) -> Place:
    """Decodes the stored positions. It raises `DefinitiveError` if another kind of source has written them."""
    foreign = DefinitiveError(
        "the stored position is not that of a Reader; install the former connector, or reset the ingestor"
    )
    if request.position and not request.partitions:
        raise foreign
    checkpoint = Checkpoint(b"")
    rows_at_checkpoint = 0
    for partition in request.partitions:
        position = partition.position
        if not position or (partition.number == ROW_PARTITION and len(position) == _ROW.size):
            continue
        if partition.number != CHECKPOINT_PARTITION:
            raise foreign
        try:
            checkpoint, rows_at_checkpoint = _parse_checkpoint(position[:-4])
        except struct.error, ValueError:
            raise foreign from None
    durable_rows = rows_in(request.partitions)
    if rows_at_checkpoint > durable_rows:
        raise foreign
    return Place(checkpoint, rows_at_checkpoint, durable_rows)


def partitions_at(place: Place) -> list[pb.Partition]:
    """Returns the partitions with which a source replies to its open call."""
    rows = pb.Partition(number=ROW_PARTITION, name=b"rows")
    checkpoints = pb.Partition(number=CHECKPOINT_PARTITION)
    if place.durable_rows:
        rows.position = row_position(place.durable_rows)
    if place.durable_rows or place.checkpoint != Checkpoint(b""):
        checkpoints.position = checkpoint_position(*place)
    return [rows, checkpoints]


def _parse_checkpoint(content: bytes) -> tuple[Checkpoint, int]:
    _, rows, flags = _CHECKPOINT_HEADER.unpack_from(content)
    rest = content[_CHECKPOINT_HEADER.size :]
    if flags > _HAS_TABLES:
        raise ValueError("unknown flags")
    if flags != _HAS_TABLES:
        return Checkpoint(rest, flags == _IN_SNAPSHOT), rows
    (count,) = struct.unpack_from("<H", rest)
    return Checkpoint(rest[2 + 8 * count :], tables=struct.unpack_from(f"<{count}Q", rest, 2)), rows
