# SPDX-License-Identifier: Apache-2.0
"""What the host passes to a connector, and what `Connector.describe` returns."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import pyarrow

from ._lease import Lease


@dataclass(frozen=True, kw_only=True)
class DescribeRequest:
    """The argument of `Connector.describe`."""

    client: Mapping[str, str] = field(repr=False)
    """The client's CONFIG, validated and with its defaults. Secret references are resolved."""
    options: Mapping[str, str] = field(repr=False)
    """The OPTIONS of the source or sink, likewise."""


@dataclass(frozen=True, kw_only=True)
class SourceRequest(DescribeRequest):
    """The settings with which a `Reader` is opened."""

    id: str
    """Identifies the ingestor among all clusters. It is the same on every node and after restarts."""
    format: str
    """The format that the host expects of a row: json, csv, text, avro or protobuf."""
    lease: Lease


@dataclass(frozen=True, kw_only=True)
class SinkRequest(DescribeRequest):
    """The settings with which a `Writer` is opened."""

    id: str
    """Identifies the emitter among all clusters. It is the same on every node and after restarts."""
    format: str
    """The format of the payloads, as in `SourceRequest`. It is empty for a sink with `any_values`."""
    lease: Lease


@dataclass(frozen=True)
class Column:
    """A column of a `Table`."""

    name: str
    type: str
    """The SQL type, such as BIGINT, DECIMAL(20,0) or VARCHAR[]."""


@dataclass(frozen=True)
class Table:
    """A table of the external system."""

    name: str
    columns: Sequence[Column]
    key: Sequence[str] = ()
    """The names of the columns of the primary key."""


class Batch:
    """The rows that a `Writer` must write, in order."""

    def __init__(self, payloads: list[bytes], values: pyarrow.RecordBatch) -> None:
        self.payloads = payloads
        """The encoded rows. They are empty for a sink with `any_values`."""
        self.values = values
        """The emitter's VALUES, for a sink with `any_values`. `values.to_pylist()` has a dict for each row."""
        self._rejected: dict[int, str] = {}

    def __len__(self) -> int:
        return len(self.payloads)

    def reject(self, index: int, reason: str) -> None:
        """Records that the destination will never accept a row. `reason` must not quote it."""
        if not 0 <= index < len(self):
            raise IndexError(f"the batch has {len(self)} rows, so none has the index {index}")
        self._rejected[index] = reason or "rejected"
