# SPDX-License-Identifier: Apache-2.0
"""An independent client for NATS (nats-py) and RabbitMQ (pika).

Importing those libraries costs more than most requests, so one process serves all tests over HTTP.
It prints its address, and exits when its standard input ends.

A request is a POST to /VERB/NAME, with the broker's URL in the header Broker. VERB is create, delete,
feed or read. NAME is a queue, or a stream that stores the subject NAME. feed stores each line of the
body, and read removes and returns all messages. Text after a tab is the headers of a message, as JSON.
"""

import asyncio
import http.server
import io
import json
import sys
import threading
import traceback
from typing import Any, BinaryIO, Iterator

import nats
import nats.js.api
import pika


def lines(source: BinaryIO) -> Iterator[tuple[bytes, Any]]:
    for line in source:
        body, _, headers = line.rstrip(b"\n").partition(b"\t")
        yield body, json.loads(headers) if headers else None


def show(out: BinaryIO, body: bytes, headers: Any) -> None:
    suffix = b"\t" + json.dumps(headers, sort_keys=True).encode() if headers else b""
    out.write(body + suffix + b"\n")


async def use_nats(url: str, verb: str, name: str, source: BinaryIO, out: BinaryIO) -> None:
    client = await nats.connect(url, connect_timeout=60, allow_reconnect=False)
    streams = client.jetstream(timeout=60)
    if verb == "create":
        await streams.add_stream(name=name, subjects=[name], max_msg_size=500_000)
    elif verb == "delete":
        await streams.delete_stream(name)
    elif verb == "feed":
        messages = list(lines(source))
        for body, headers in messages[:-1]:
            await client.publish(name, body, headers=headers)
        await streams.publish(name, messages[-1][0], headers=messages[-1][1])  # confirms the others too
    else:
        state = (await streams.stream_info(name)).state
        if state.messages:
            inbox = await client.subscribe(client.new_inbox())
            await streams.add_consumer(name, deliver_subject=inbox.subject, ack_policy=nats.js.api.AckPolicy.NONE)
            for _ in range(state.messages):
                message = await inbox.next_msg(60)
                show(out, message.data, message.headers)
            await streams.purge_stream(name, seq=state.last_seq + 1)
    await client.close()


def use_rabbitmq(url: str, verb: str, name: str, source: BinaryIO, out: BinaryIO) -> None:
    with pika.BlockingConnection(pika.URLParameters(url + "/%2F?socket_timeout=60&stack_timeout=60")) as connection:
        channel = connection.channel()
        if verb == "create":
            channel.queue_declare(name, durable=True)
        elif verb == "delete":
            channel.queue_delete(name)
        elif verb == "feed":
            channel.tx_select()
            for body, headers in lines(source):
                channel.basic_publish("", name, body, pika.BasicProperties(headers=headers, delivery_mode=2))
            channel.tx_commit()
        elif count := channel.queue_declare(name, passive=True).method.message_count:
            for method, properties, body in channel.consume(name):
                show(out, body, properties.headers)
                if method.delivery_tag == count:
                    channel.basic_ack(count, multiple=True)
                    break


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        _, verb, name = self.path.split("/")
        url = self.headers["Broker"]
        source = io.BytesIO(self.rfile.read(int(self.headers["Content-Length"])))
        out = io.BytesIO()
        status = 200
        try:
            if url.startswith("nats:"):
                asyncio.run(use_nats(url, verb, name, source, out))
            else:
                use_rabbitmq(url, verb, name, source, out)
        except Exception:
            status = 500
            out = io.BytesIO(traceback.format_exc().encode())
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(out.getvalue())


if __name__ == "__main__":
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f"127.0.0.1:{server.server_port}", flush=True)
    sys.stdin.read()
