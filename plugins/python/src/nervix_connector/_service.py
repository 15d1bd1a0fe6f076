# SPDX-License-Identifier: Apache-2.0
"""The control service, and the dispatch of frames to channels."""

import dataclasses
import json
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import grpc

from . import connector_pb2 as pb
from ._channel import Channel
from ._connector import Capture, Connector
from ._errors import DefinitiveError, log_failure, reason_of
from ._lease import Lease
from ._requests import DescribeRequest, SinkRequest, SourceRequest
from ._sink import SinkChannel
from ._source import SourceChannel
from ._wire import Connection

# Calls that open or close a channel wait for it, and must not keep a ping waiting. Threads start on demand.
_MAX_CALLS = 4096


class Service:
    """Serves one host."""

    def __init__(self, connector: Connector, connection: Connection, set_log_level: Callable[[int], None]) -> None:
        self.stopped = False
        """Whether the host has asked the process to end."""
        self._connector = connector
        self._connection = connection
        self._set_log_level = set_log_level
        self._host = pb.ConfigureRequest(max_body_bytes=64 << 20, batch_bytes=256 << 10, batch_rows=4096)
        self._lock = threading.Lock()
        self._channels: dict[int, Channel[Any]] = {}

    def grpc_server(self) -> grpc.Server:
        """Returns a server for the control calls, which has no port yet."""
        calls: dict[str, Callable[[Any, grpc.ServicerContext], Any]] = {
            "Configure": self._configure,
            "OpenSource": self._open_source,
            "OpenSink": self._open_sink,
            "Reject": self._reject,
            "Close": self._close,
            "Ping": lambda _request, _context: pb.PingReply(),
            "Stop": self._stop,
            "Describe": self._describe,
        }
        handlers = {
            name: grpc.unary_unary_rpc_method_handler(
                call, getattr(pb, f"{name}Request").FromString, getattr(pb, f"{name}Reply").SerializeToString
            )
            for name, call in calls.items()
        }
        service = grpc.method_handlers_generic_handler("nervix.plugin.v1.Connector", handlers)
        options = [("grpc.max_receive_message_length", -1)]
        return grpc.server(ThreadPoolExecutor(_MAX_CALLS), [service], options=options)

    def dispatch_frames(self) -> None:
        """Passes frames to their channels until the host closes the data socket."""
        for frame in self._connection.frames():
            if channel := self._find(frame.channel):
                channel.receive(frame)

    def close_channels(self, timeout: float | None) -> None:
        """Closes all readers and writers, and waits for them for up to `timeout` seconds."""
        with self._lock:
            channels = list(self._channels.values())
        for channel in channels:
            channel.close()
        wait([channel.closed for channel in channels], timeout)

    def _find(self, number: int) -> Channel[Any] | None:
        with self._lock:
            return self._channels.get(number)

    def _configure(self, request: pb.ConfigureRequest, _: grpc.ServicerContext) -> pb.ConfigureReply:
        self._host.MergeFrom(request)
        self._set_log_level(request.log_level)
        connector = self._connector
        return pb.ConfigureReply(
            kind=connector.kind, source=connector.source is not None, sink=connector.sink is not None, leases=True
        )

    def _open_source(self, request: pb.OpenSourceRequest, context: grpc.ServicerContext) -> pb.OpenSourceReply:
        source = self._connector.source
        try:
            if not source:
                raise DefinitiveError(f"{self._connector.kind} is not a source")
            channel = SourceChannel(self._connection, source, request, self._host, self._table_lister(request))
        except DefinitiveError as error:
            return pb.OpenSourceReply(refusal=_refusal(error))
        settings = SourceRequest(
            client=dict(request.client),
            options=dict(request.options),
            id=request.id,
            format=request.format.name,
            lease=channel.lease,
        )
        refusal = self._open(channel, lambda: source.open(settings), {"source_name": request.name}, context)
        if refusal:
            return pb.OpenSourceReply(refusal=refusal)
        return pb.OpenSourceReply(extended=True, partitioned=True, partitions=channel.partitions)

    def _table_lister(self, request: pb.OpenSourceRequest) -> Callable[[], list[str]] | None:
        """Returns a function that lists the names of a source's tables, unless the connector has no `describe`."""
        describe = self._connector.describe
        if not describe:
            return None
        options = {key: value for key, value in request.options.items() if key not in ("table", "tables")}
        settings = DescribeRequest(client=dict(request.client), options=options)
        return lambda: [table.name for table in describe(settings)]

    def _open_sink(self, request: pb.OpenSinkRequest, context: grpc.ServicerContext) -> pb.OpenSinkReply:
        sink = self._connector.sink
        if not sink:
            return pb.OpenSinkReply(refusal=_refusal(DefinitiveError(f"{self._connector.kind} is not a sink")))
        channel = SinkChannel(self._connection, request.channel, Lease(request.lease))
        settings = SinkRequest(
            client=dict(request.client),
            options=dict(request.options),
            id=request.id,
            format=request.format.name,
            lease=channel.lease,
        )
        refusal = self._open(channel, lambda: sink.open(settings), {"sink_name": request.name}, context)
        return pb.OpenSinkReply(refusal=refusal)

    def _open(
        self, channel: Channel[Any], open_: Callable[[], object], labels: dict[str, str], context: grpc.ServicerContext
    ) -> pb.Refusal | None:
        """Starts a channel, and waits until it is open. It is registered first to receive lease frames meanwhile."""
        with self._lock:
            self._channels[channel.number] = channel
        channel.closed.add_done_callback(lambda _: self._forget(channel.number))
        channel.start(open_, labels)
        error = channel.opened.exception()
        if not context.is_active():
            channel.close()  # the host has given up
        return _refusal(error) if error else None

    def _forget(self, number: int) -> None:
        with self._lock:
            del self._channels[number]

    def _reject(self, request: pb.RejectRequest, context: grpc.ServicerContext) -> pb.RejectReply:
        channel = self._find(request.channel)
        if not isinstance(channel, SourceChannel):
            context.abort(grpc.StatusCode.NOT_FOUND, "no such source channel")
        channel.reject(request.position)
        return pb.RejectReply()

    def _close(self, request: pb.CloseRequest, context: grpc.ServicerContext) -> pb.CloseReply:
        channel = self._find(request.channel)
        if not channel:
            context.abort(grpc.StatusCode.NOT_FOUND, "no such channel")
        channel.close()
        error = channel.closed.exception()
        return pb.CloseReply(failure=reason_of(error) if error else "")

    def _stop(self, _: pb.StopRequest, context: grpc.ServicerContext) -> pb.StopReply:
        self.close_channels(context.time_remaining())
        self.stopped = True
        return pb.StopReply()

    def _describe(self, request: pb.DescribeRequest, _: grpc.ServicerContext) -> pb.DescribeReply:
        try:
            if not self._connector.describe:
                raise DefinitiveError(f"{self._connector.kind} cannot describe its source")
            settings = DescribeRequest(client=dict(request.client), options=dict(request.options))
            tables = [
                {**dataclasses.asdict(table), "source": table.name} for table in self._connector.describe(settings)
            ]
            if isinstance(self._connector.source, Capture) and request.options.get("table"):
                tables = [table for table in tables if table["source"] == request.options["table"]]
            return pb.DescribeReply(catalog=json.dumps({"tables": tables}).encode())
        except Exception as error:
            log_failure("describing", error)
            return pb.DescribeReply(refusal=_refusal(error))


def _refusal(error: BaseException) -> pb.Refusal:
    return pb.Refusal(message=reason_of(error), definitive=isinstance(error, DefinitiveError))
