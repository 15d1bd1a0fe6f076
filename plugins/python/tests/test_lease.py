# SPDX-License-Identifier: Apache-2.0
import socket
import threading
import time

import pytest

from nervix_connector import Lease, LeaseEndedError, Replay, Source
from nervix_connector import connector_pb2 as pb
from nervix_connector._sink import SinkChannel
from nervix_connector._source import SourceChannel
from nervix_connector._wire import Connection, Frame, Kind


class Idle:
    def __init__(self):
        self.closed = threading.Event()

    def read(self, cursor, out):
        pass

    def close(self):
        self.closed.set()


def in_seconds(seconds):
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) + int(seconds * 1e9)


@pytest.mark.parametrize("side", ["source", "sink"])
def test_channel_closes_its_driver_when_the_lease_ends(side):
    ours, hosts = socket.socketpair()
    with ours, hosts:
        if side == "sink":
            channel = SinkChannel(Connection(ours), 1, Lease(in_seconds(3600)))
        else:
            call = pb.OpenSourceRequest(channel=1, lease=in_seconds(3600))
            channel = SourceChannel(Connection(ours), Source(Idle, Replay.VARIES), call, pb.ConfigureRequest())
        driver = Idle()
        channel.start(lambda: driver, {})
        channel.opened.result()
        channel.receive(Frame(Kind.LEASE, 1, 0, in_seconds(0.05), b""))

        frames = Connection(hosts).frames()
        failed = next(frames)
        assert (failed.kind, failed.body.decode()) == (Kind.FAILED, str(LeaseEndedError()))
        assert driver.closed.is_set()
        channel.receive(Frame(Kind.LEASE, 1, 0, in_seconds(3600), b""))
        with pytest.raises(LeaseEndedError):
            channel.lease.check()
        channel.close()
        assert next(frames).kind == Kind.CLOSED
