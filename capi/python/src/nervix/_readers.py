# SPDX-License-Identifier: Apache-2.0
"""Streamed queries, subscriptions and consumers."""

from abc import abstractmethod
from collections.abc import Iterator
from ctypes import byref
from typing import Self

from ._arrow import Schema
from ._batch import Batch, Delivery
from ._native import Deadline, Handle, Owned, call, lib, receive
from ._warnings import ResultWarning, warnings_of_stream


class _Reader[B: Batch](Iterator[B]):
    def __init__(self, handle: Handle, session: Handle) -> None:
        self._handle = handle
        self._session = session

    @abstractmethod
    def next(self, timeout: float | None = None) -> B:
        """Waits for a batch, through reconnects. Raises Timeout, or Error when the stream has ended."""

    def __next__(self) -> B:
        return self.next()

    def close(self) -> None:
        """Ends the stream. Threads that wait for a batch get "session.closed"."""
        self._handle.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class QueryStream(_Reader[Batch]):
    """An iterator over the batches of a query's result."""

    def next(self, timeout: float | None = None) -> Batch:
        """Waits for a batch. Raises StopIteration after the last one, Timeout, or Error if the query fails."""
        batch = Owned(lib.nx_batch_release)
        receive(self._handle, lib.nx_query_next, lib.nx_query_fd, batch, Deadline(timeout))
        if not batch.value:
            raise StopIteration
        return Batch(batch)

    @property
    def warnings(self) -> tuple[ResultWarning, ...]:
        """What may be wrong with the tables and views that it reads. Those of SUBSCRIBE can change at any time."""
        return warnings_of_stream(self._handle, lib.nx_query_warnings)

    def __arrow_c_schema__(self) -> object:
        """Exports the columns, as in pyarrow.schema(stream)."""
        schema = Schema.new()
        with self._handle as query:
            call(lib.nx_query_schema, query, byref(schema))
        return schema.capsule


class Subscription(_Reader[Batch]):
    """An endless iterator over the batches that pass a relay. An empty batch reports lost rows."""

    def __init__(self, handle: Handle, session: Handle, by_branch: bool) -> None:
        super().__init__(handle, session)
        self._take = lib.nx_subscription_next if by_branch else lib.nx_subscription_next_merged

    def next(self, timeout: float | None = None) -> Batch:
        batch = Owned(lib.nx_batch_release)
        receive(self._handle, self._take, lib.nx_subscription_fd, batch, Deadline(timeout))
        return Batch(batch)

    @property
    def warnings(self) -> tuple[ResultWarning, ...]:
        """What may be wrong with the table or view at present."""
        return warnings_of_stream(self._handle, lib.nx_subscription_warnings)


class Consumer(_Reader[Delivery]):
    """An endless iterator over the deliveries of an emitter. After close, unacknowledged ones are redelivered."""

    def next(self, timeout: float | None = None) -> Delivery:
        delivery = Owned(lib.nx_delivery_release)
        receive(self._handle, lib.nx_consumer_next, lib.nx_consumer_fd, delivery, Deadline(timeout))
        return Delivery(delivery, self._handle, self._session)
