# SPDX-License-Identifier: Apache-2.0
import socket
import threading

from nervix_connector import Replay, Source, _source
from nervix_connector import connector_pb2 as pb
from nervix_connector._wire import Connection, Kind


class Blocked:
    def __init__(self):
        self.released = threading.Event()

    def read(self, cursor, out):
        self.released.wait()

    def close(self):
        pass


def test_stalled_reader_is_reported_until_it_returns(monkeypatch):
    monkeypatch.setattr(_source, "_STALL_SECONDS", 0.2)
    monkeypatch.setattr(_source, "_STALL_CHECK_SECONDS", 0.02)
    ours, hosts = socket.socketpair()
    with ours, hosts:
        call = pb.OpenSourceRequest(channel=1)
        channel = _source.SourceChannel(Connection(ours), Source(Blocked, Replay.VARIES), call, pb.ConfigureRequest())
        driver = Blocked()
        channel.start(lambda: driver, {})
        frames = Connection(hosts).frames()
        notices = (pb.Notice.FromString(f.body) for f in frames if f.kind == Kind.NOTICE)
        reasons = (notice.transient for notice in notices if notice.HasField("transient"))
        assert "has not returned" in next(reasons)
        driver.released.set()
        assert next(reasons) == ""
        channel.close()
        assert any(frame.kind == Kind.CLOSED for frame in frames)
