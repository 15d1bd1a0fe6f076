# SPDX-License-Identifier: Apache-2.0
"""The frames of the data socket."""

import contextlib
import enum
import socket
import struct
import threading
from collections.abc import Buffer, Iterator
from typing import NamedTuple

_HEADER = struct.Struct("<IBBxxIIQ")

DEFINITIVE = 1
"""The flag of a FAILED frame after which a retry cannot help."""
REDELIVERY = 1
"""The flag of a BATCH frame with a rejected row."""


class Kind(enum.IntEnum):
    """The kinds of frames that this SDK sends or handles."""

    SCHEMA = 1
    BATCH = 2
    GRANT = 3
    ACKNOWLEDGE = 4
    ANSWER = 5
    FINISHED = 6
    FAILED = 7
    CLOSED = 8
    NOTICE = 9
    LEASE = 10


class Frame(NamedTuple):
    """A frame from the host. The meaning of `number` and `argument` depends on its kind."""

    kind: int
    channel: int
    number: int
    argument: int
    body: bytes


class Connection:
    """The data socket. Any thread may send, and one receives."""

    def __init__(self, data: socket.socket) -> None:
        self._socket = data
        self._sending = threading.Lock()

    def send(
        self, kind: Kind, channel: int, body: Buffer = b"", *, flags: int = 0, number: int = 0, argument: int = 0
    ) -> None:
        """Sends a frame. It is lost if the host has gone, which `frames` notices."""
        header = _HEADER.pack(memoryview(body).nbytes, kind, flags, channel, number, argument)
        with self._sending, contextlib.suppress(ConnectionError):
            self._socket.sendall(b"".join((header, body)))

    def frames(self) -> Iterator[Frame]:
        """Yields the host's frames until it closes the socket."""
        with self._socket.makefile("rb") as stream, contextlib.suppress(ConnectionError):
            while len(header := stream.read(_HEADER.size)) == _HEADER.size:
                length, kind, _, channel, number, argument = _HEADER.unpack(header)
                body = stream.read(length)
                if len(body) < length:
                    return
                yield Frame(kind, channel, number, argument, body)
