# SPDX-License-Identifier: Apache-2.0
"""Received rows."""

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from ctypes import byref
from datetime import datetime
from decimal import Decimal
from typing import Any, NoReturn

from ._arrow import Array, Field, Schema, Stream, check_allocation
from ._decode import decode
from ._errors import Error, Timeout
from ._native import Deadline, Handle, Owned, attempt, call, from_c, lib, to_c
from ._time import from_ns


class Table(ABC):
    """Immutable rows that implement the Arrow PyCapsule interface and outlive their connection."""

    @abstractmethod
    def _export(self, schema: Schema, array: Array) -> None: ...

    @abstractmethod
    def __len__(self) -> int: ...

    def _exported(self) -> tuple[Schema, Array]:
        schema, array = Schema.new(), Array.new()
        self._export(schema, array)
        return schema, array

    @property
    def num_rows(self) -> int:
        return len(self)

    @property
    def column_names(self) -> list[str]:
        schema, _ = self._exported()
        return [field.name for field in Field.read(schema).children]

    def to_pylist(self) -> list[dict[str, Any]]:
        """Returns a dict for each row, in which a null is None."""
        schema, array = self._exported()
        return decode(Field.read(schema), array, 0, array.length)

    def __iter__(self) -> Iterator[dict[str, Any]]:
        return iter(self.to_pylist())

    def __repr__(self) -> str:
        return f"<nervix.{type(self).__name__} of {len(self)} rows>"

    def __arrow_c_schema__(self) -> object:
        schema, _ = self._exported()
        return schema.capsule

    def __arrow_c_array__(self, requested_schema: object = None) -> tuple[object, object]:
        schema, array = self._exported()
        return schema.capsule, array.capsule

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        schema, array = self._exported()
        stream = Stream.new()
        check_allocation(lib.stream_init(byref(stream), byref(schema), byref(array)))
        return stream.capsule


class Batch(Table):
    """Rows of one relay. Arrow libraries read them without a copy."""

    def __init__(self, batch: Owned) -> None:
        self._batch = batch

    def _export(self, schema: Schema, array: Array) -> None:
        call(lib.nx_batch_export, self._batch, byref(array), byref(schema))

    def __len__(self) -> int:
        return int(lib.nx_batch_rows(self._batch))

    def __reduce__(self) -> NoReturn:
        raise TypeError("a batch cannot be pickled; pass batch.to_pylist() or pyarrow.table(batch)")

    def __copy__(self) -> Batch:
        return self

    @property
    def relay(self) -> str:
        return from_c(lib.nx_batch_relay(self._batch))

    @property
    def key(self) -> dict[str, Any] | None:
        """The branch key in its JSON form, with fractions as Decimal.

        It is None if the relay is unbranched, and in a subscription without by_branch.
        """
        text = lib.nx_batch_key(self._batch)
        return json.loads(text, parse_float=Decimal) if text else None

    @property
    def lost(self) -> int:
        """The rows that a subscription missed before this batch, or -1 for an unknown number."""
        return int(lib.nx_batch_lost(self._batch))


class Delivery(Batch):
    """A batch that is redelivered unless it is acknowledged or rejected in time.

    A response waits for the node's confirmation, and raises "delivery.stale" if the attempt is over.
    With wait=False it is only queued; if it is then lost, the rows are redelivered.
    """

    def __init__(self, delivery: Owned, consumer: Handle, session: Handle) -> None:
        super().__init__(Owned(lib.nx_batch_release))
        self._batch.value = lib.nx_batch_retain(lib.nx_delivery_batch(delivery))
        self._delivery = delivery
        self._session = session
        # Keeps an unreferenced consumer open until the response, but no longer: it would go on
        # taking deliveries from other consumers.
        self._consumer: Handle | None = consumer

    @property
    def id(self) -> str:
        """The same in every attempt, until the emitter restarts or fails over."""
        return from_c(lib.nx_delivery_id(self._delivery))

    @property
    def attempt(self) -> int:
        """The number of this attempt, from 1."""
        return int(lib.nx_delivery_attempt(self._delivery))

    @property
    def time(self) -> datetime:
        """The domain time at which the delivery was made."""
        return from_ns(lib.nx_delivery_time_ns(self._delivery))

    @property
    def seconds_left(self) -> float:
        """The time until the attempt expires."""
        return float(lib.nx_delivery_left_ns(self._delivery)) / 1e9

    def ack(self, *, wait: bool = True, timeout: float | None = None) -> None:
        """Reports that the rows are durably processed."""
        self._respond(wait, timeout, lib.nx_delivery_ack)

    def nack(self, *, wait: bool = True, timeout: float | None = None) -> None:
        """Requests a redelivery after the emitter's backoff."""
        self._respond(wait, timeout, lib.nx_delivery_nack)

    def reject(self, reason: str, *, wait: bool = True, timeout: float | None = None) -> None:
        """Sends each row to the emitter's ON MESSAGE ERROR policy. reason has 1 to 1,024 bytes."""
        self._respond(wait, timeout, lib.nx_delivery_reject, to_c("reason", reason))

    def _respond(self, wait: bool, timeout: float | None, respond: Callable[..., int], *arguments: object) -> None:
        deadline = Deadline(timeout)
        while True:  # repeating a response resumes the wait for its confirmation
            (self._consumer or self._session).check()
            try:
                wait_ns = int(deadline.next_wait() * 1e9) + 1 if wait else 0
            except Timeout:  # like a send, a response is queued even if there is no time to wait
                attempt(respond, self._delivery, *arguments, 0)
                raise
            try:
                if attempt(respond, self._delivery, *arguments, wait_ns):
                    self._consumer = None
                    return
            except Error as error:
                if error.code != "delivery.unconfirmed":
                    raise
