# SPDX-License-Identifier: Apache-2.0
"""The entries in which an `Output` passes a reader's calls to its channel."""

from dataclasses import dataclass


@dataclass(slots=True)
class Row:
    """The only entry that gets a number. With an error it is a bad row. Without a payload it only takes its number."""

    payload: bytes | None
    error: str | None = None


@dataclass(slots=True)
class Checkpoint:
    """A place at which the reader can resume."""

    cursor: bytes
    in_snapshot: bool = False
    tables: tuple[int, ...] = ()
    """For each table of a capture, its identity with the state of its snapshot in the lowest two bits."""


@dataclass(slots=True)
class Loading:
    """The beginning or end of a snapshot. Tables are numbered from 1, and 0 is the whole source."""

    table: int
    running: bool


@dataclass(slots=True)
class Progress:
    """How far the snapshot of a table of a capture is, for DESCRIBE."""

    table: int
    name: str
    state: str
    rows: int


@dataclass(slots=True)
class Unread:
    """Why some input is not read. An empty reason takes that back."""

    name: str
    reason: str
    suffix: str  # names the table of the gap to the host


class Barrier:
    """Later entries wait until all earlier ones are durable."""


class CaughtUp:
    """The input has no further row at present."""


class Finish:
    """The end of a finite input."""


type Entry = Row | Checkpoint | Loading | Progress | Unread | Barrier | CaughtUp | Finish
