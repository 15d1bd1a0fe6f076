# SPDX-License-Identifier: Apache-2.0
"""The declaration of a connector, and the descriptor that follows from it."""

import dataclasses
import enum
from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Literal, Protocol

from ._output import Output
from ._requests import Batch, DescribeRequest, SinkRequest, SourceRequest, Table
from ._tables import ONLY_TABLES

PROTOCOL_VERSION = 1
OFFSET_COLUMN = "offset"


class Reader(Protocol):
    """Reads one ordered input, and names its place in that input with a cursor."""

    def read(self, cursor: bytes, out: Output, /) -> None:
        """Writes the input after `cursor` to `out`, and calls `out.checkpoint` after its last row.

        `cursor` is that of the last checkpoint, and is empty at the beginning of the input. The method is called again
        when it returns. A call that writes no row tells the host that the source has caught up, and such calls back off
        to one in 32 ms. Wait for input for a few seconds at most, because nothing interrupts a driver's call.
        After a minute without a return or a checkpoint, queries warn that the source may be out of date.
        """

    def close(self) -> None:
        """Releases the reader's resources."""


class Writer(Protocol):
    """Writes the rows of an emitter to a destination."""

    def write(self, batch: Batch, /) -> None:
        """Writes the rows in order, and returns once all that it has not rejected are durable.

        After an exception, the next writer gets the whole batch again. The host kills the process if a call takes more
        than 60 s.
        """

    def close(self) -> None:
        """Releases the writer's resources."""


class Replay(enum.Enum):
    """What a `Reader` writes when it reads again from an earlier cursor, as after a crash."""

    VARIES = enum.auto()
    """It may write other rows, or another order. Rows can then arrive twice, which a table with a key absorbs."""
    DETERMINISTIC = enum.auto()
    """It repeats the same calls in the same order, as from a log, so each row counts once. If not, rows are lost."""


@dataclass(frozen=True)
class Option:
    """A key of CONFIG or OPTIONS. The host validates its value, and passes it as text."""

    name: str
    type: Literal["string", "uint", "bool", "path", "duration"] = "string"
    _: KW_ONLY
    required: bool = False
    default: str = ""
    secret: bool = False
    """The host hides the value from DESCRIBE, and removes it from the connector's errors and logs."""
    help: str = ""


@dataclass(frozen=True)
class Source:
    """The source side of a connector."""

    open: Callable[[SourceRequest], Reader]
    """Connects to the external system, within 10 s. This is usually the reader's class."""
    replay: Replay
    _: KW_ONLY
    options: Sequence[Option] = ()
    finite: bool = False
    """The input has an end, at which the reader calls `Output.finish`."""


@dataclass(frozen=True)
class Capture:
    """A source side that follows the tables of a database. With `Connector.describe`, it supports CREATE MIRROR.

    One reader feeds all SQL tables that have the same client and options, and writes to `Output.table`. Reading again
    from a cursor may give other rows, but must end with the same row for each key.
    """

    open: Callable[[SourceRequest], Reader]
    """As in `Source`."""
    _: KW_ONLY
    options: Sequence[Option] = ()
    """The SDK adds table, snapshot and tables."""


@dataclass(frozen=True)
class Sink:
    """The sink side of a connector."""

    open: Callable[[SinkRequest], Writer]
    """Connects to the destination, within 10 s. This is usually the writer's class."""
    _: KW_ONLY
    options: Sequence[Option] = ()
    any_values: bool = False
    """The sink takes `Batch.values` of any name and type, in place of payloads."""


@dataclass(frozen=True, kw_only=True)
class Connector:
    """A kind of connector."""

    kind: str
    """The name after TYPE PLUGIN, which is also that of the program."""
    version: str = ""
    client: Sequence[Option] = ()
    """The keys of a client's CONFIG."""
    source: Source | Capture | None = None
    sink: Sink | None = None
    describe: Callable[[DescribeRequest], Sequence[Table]] | None = None
    """Lists the tables of a `Capture`, or the one of a `Source`, for LIKE SOURCE. Any thread may call it."""
    traits: Mapping[str, object] = field(default_factory=dict)
    """Further abilities, by their names in the descriptor, such as `{"replayable": True}`."""
    environment: Sequence[str] = ()
    """The variables that the process inherits from the node, beside PATH, HOME and a few others."""


_CAPTURE_OPTIONS = [
    Option("table", help="the table to follow"),
    Option("snapshot", "bool", help="also read the existing rows"),
    Option("tables", help="set by the SQL compiler"),
]
_CAPTURE_RULE = {
    "require": [{"key": "tables"}],
    "message": ONLY_TABLES,
    "hint": "write CREATE TABLE name (LIKE SOURCE) FROM PLUGIN client SNAPSHOT TABLE 'name', or CREATE MIRROR",
}


def descriptor_of(connector: Connector, sha256: str) -> dict[str, object]:
    """Returns the JSON object of the descriptor file."""
    traits = dict(connector.traits)
    if connector.source:
        traits["key_deletes"] = True
    if connector.describe:
        traits["describes"] = True
    descriptor: dict[str, object] = {
        "kind": connector.kind,
        "protocol": {"min": PROTOCOL_VERSION, "max": PROTOCOL_VERSION},
        "version": connector.version,
        "client": _options(connector.client),
        "environment": list(connector.environment),
        "traits": traits,
        "sha256": sha256,
    }
    match connector.source:
        case Source(replay=replay, options=options, finite=finite):
            descriptor["source"] = _source(options, numbered=replay is Replay.DETERMINISTIC, finite=finite)
        case Capture(options=options):
            descriptor["source"] = _source([*options, *_CAPTURE_OPTIONS], numbered=True, finite=False)
            descriptor["rules"] = {"source": [_CAPTURE_RULE]}
            traits["captures"] = True
    if sink := connector.sink:
        descriptor["sink"] = {"options": _options(sink.options), "any_values": sink.any_values}
    return descriptor


def _source(options: Sequence[Option], *, numbered: bool, finite: bool) -> dict[str, object]:
    return {
        "options": _options(options),
        "metadata": [{"name": OFFSET_COLUMN, "type": "I64"}],
        "position": ["rows"],
        "sequence": OFFSET_COLUMN if numbered else "",
        "finite": finite,
    }


def _options(options: Sequence[Option]) -> list[dict[str, object]]:
    return [dataclasses.asdict(option) for option in options]
