# SPDX-License-Identifier: Apache-2.0
"""The SDK for writing Nervix connectors in Python. `nervixd connector init --language python` creates a project.

A connector is a program that calls `serve` with a `Source`, a `Sink` or both:

    serve(Connector(kind="shop", source=Source(OrderReader, Replay.DETERMINISTIC), sink=Sink(OrderWriter)))

The node, called the host here, starts the program and stores how far each source has read. Each `Reader` and `Writer`
is created, called and closed on one thread of its own. After an exception it is closed, and the host opens another
with backoff, unless the exception is a `DefinitiveError`.

Log with the module `logging`. Records go to the host's log at its level, and name their ingestor or emitter. Never
log a row or a secret.
"""

from ._connector import Capture, Connector, Option, Reader, Replay, Sink, Source, Writer
from ._errors import Closed, DefinitiveError, LeaseEndedError
from ._lease import Lease
from ._output import Output
from ._process import serve
from ._requests import Batch, Column, DescribeRequest, SinkRequest, SourceRequest, Table
from ._tables import TableOutput

__all__ = [
    "Batch",
    "Capture",
    "Closed",
    "Column",
    "Connector",
    "DefinitiveError",
    "DescribeRequest",
    "Lease",
    "LeaseEndedError",
    "Option",
    "Output",
    "Reader",
    "Replay",
    "Sink",
    "SinkRequest",
    "Source",
    "SourceRequest",
    "Table",
    "TableOutput",
    "Writer",
    "serve",
]
