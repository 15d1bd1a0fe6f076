# SPDX-License-Identifier: Apache-2.0
"""The throughput loop of rows.c for the Python package, with the same rows and output.

    rows.py arrow|json|subscribe|consume DOMAIN

The mode json sends dicts.
"""

import collections
import sys
import time

import nervix
import pyarrow as pa
import pyarrow.compute as pc

ROWS, IN_FLIGHT, KEYS = 10_000, 8, 100_000


def main(mode, domain):
    connection = nervix.connect(domain=domain)
    producer = connection.produce("i")
    reader = None
    if mode == "subscribe":
        reader = connection.subscribe("r")
    if mode == "consume":
        reader = connection.consume("e")
    batches = [
        [{"id": i, "k": first + i, "x": i + 0.5, "name": "n" * 16} for i in range(ROWS)]
        for first in range(0, KEYS, ROWS)
    ]
    if mode != "json":
        batches = [pa.RecordBatch.from_pylist(rows) for rows in batches]

    pc.sum(pa.array([0]))  # the first call initializes pyarrow's kernels

    futures = collections.deque()
    sent = received = 0
    began, began_cpu = time.monotonic_ns(), time.process_time_ns()
    while True:
        while len(futures) < IN_FLIGHT and time.monotonic_ns() - began < 1e9:
            futures.append(producer.send_async(batches[sent % len(batches)]))
            sent += 1
        if not futures:
            break
        oldest = futures.popleft()
        while reader and received < (sent - len(futures)) * ROWS:
            batch = reader.next()
            if mode == "consume":
                batch.ack(wait=False)
            pc.sum(pa.record_batch(batch).column(0))
            received += len(batch)
        oldest.result()
    print(sent * ROWS, time.monotonic_ns() - began, time.process_time_ns() - began_cpu)


if __name__ == "__main__":
    main(*sys.argv[1:])
