# SPDX-License-Identifier: Apache-2.0
import random

import pytest

from nervix_connector import DefinitiveError
from nervix_connector import connector_pb2 as pb
from nervix_connector._entries import Barrier, Checkpoint, Row
from nervix_connector._positions import Place, checkpoint_position, partitions_at, row_position, stored_place
from nervix_connector._sequencer import Sequencer


def stored(*positions):
    """Returns the open call of a host that has stored these positions, in this order."""
    latest = {int.from_bytes(position[-4:], "little"): position for position in positions}
    return pb.OpenSourceRequest(partitions=[pb.Partition(number=n, position=p) for n, p in latest.items()])


@pytest.mark.parametrize("seed", range(50))
def test_deterministic_replay_stores_each_row_once(seed):
    choose = random.Random(seed)
    log = [b"%d" % n for n in range(60)]
    durable = []  # (payload, position)
    while (place := stored_place(stored(*(position for _, position in durable)))).checkpoint.cursor != b"60":
        sequencer = Sequencer(place.rows_at_checkpoint, place.durable_rows)
        for n in range(int(place.checkpoint.cursor or 0), len(log)):
            sequencer.extend([Row(log[n])], len(log[n]))
            if n == len(log) - 1 or choose.random() < 0.2:
                sequencer.extend([Checkpoint(b"%d" % (n + 1))], 0)
        sent = []
        while sequencer.ready():
            limit = choose.randint(1, 9)
            delivery = sequencer.take(limit, choose.randint(1, 20))
            assert len(delivery) <= limit
            sent += zip(delivery.payloads, delivery.positions, strict=True)
        assert sequencer.drained()
        assert sequencer.unsent_bytes == 0

        # The host stores some of that, has the other rows redelivered, and then crashes.
        cut = choose.randint(1, len(sent))
        durable += sent[:cut]
        sequencer.acknowledge(sent[cut - 1][1])
        for payload, position in sent[cut:]:
            if payload:
                assert sequencer.redeliver(position).payloads == [payload]
    assert [payload for payload, _ in durable if payload] == log


def test_barrier_waits_until_the_checkpoint_is_durable():
    sequencer = Sequencer(0, 0)
    sequencer.extend([Row(b"a"), Checkpoint(b"1"), Barrier(), Row(b"b")], 2)
    row, checkpoint = sequencer.take(10, 100).positions
    sequencer.acknowledge(row)
    assert not sequencer.ready()
    sequencer.acknowledge(checkpoint)
    assert sequencer.take(10, 100).payloads == [b"b"]
    with pytest.raises(LookupError):
        sequencer.redeliver(row)


@pytest.mark.parametrize("checkpoint", [Checkpoint(b""), Checkpoint(b"c", True), Checkpoint(b"c", tables=(6, 1 << 63))])
def test_place_survives_the_host(checkpoint):
    place = Place(checkpoint, 3, 5)
    assert stored_place(pb.OpenSourceRequest(partitions=partitions_at(place))) == place


@pytest.mark.parametrize(
    "call",
    [
        pb.OpenSourceRequest(position=b"12345678"),
        stored(b"short\x02\0\0\0"),
        stored(bytes(16) + b"\x03\x02\0\0\0"),
        stored(bytes(16) + b"\x02\x09\0\x02\0\0\0"),
        stored(bytes(8) + b"\x03\0\0\0"),
        stored(row_position(1), checkpoint_position(Checkpoint(b"c"), 2, 2)),
    ],
)
def test_foreign_position_is_refused(call):
    with pytest.raises(DefinitiveError, match="reset the ingestor"):
        stored_place(call)
