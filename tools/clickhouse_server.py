# SPDX-License-Identifier: Apache-2.0
"""Serves the ClickHouse engine of chDB through the parts of ClickHouse's HTTP interface that tests need.

Usage: clickhouse_server.py DIRECTORY PORT TLS_PORT CERTIFICATE KEY
"""

import base64
import os
import re
import ssl
import sys
import tempfile
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import chdb

PASSWORD = "app-password"
# The grants of each user. chDB has only one, so they are roles, of which each session sets one.
USERS = {
    "app": ["ALL ON *.*"],
    # What the manual names for a sink, without and with CREATE IF MISSING.
    "writer": ["SELECT, INSERT ON test*.*", "SHOW TABLES ON *.*"],
    "creator": ["SELECT, INSERT, CREATE DATABASE, CREATE TABLE, ALTER ADD COLUMN ON test*.*", "SHOW TABLES ON *.*"],
    # The catalog hides other tables and columns from this one.
    "narrow": [
        "SELECT, INSERT ON hidden_views.t",
        "SELECT(id, v, _version, _deleted), INSERT(id, v, _version, _deleted) ON hidden_columns.t",
        "SELECT(id, v, _version, _deleted), INSERT(id, v, _version, _deleted), SHOW COLUMNS ON shown_columns.t",
    ],
}
# A row policy hides all rows of these tables, by database.
HIDDEN_ROWS = {"test_hidden_rows": ["t"], "test_row_policies": ["t", "t_nervix_new_covered", "t_nervix_old_covered"]}
ENGINE = f"{sys.argv[1]}?config-file={sys.argv[1]}/config.xml"
INSERT = re.compile(rb"\s*(INSERT\s.*?)\sFORMAT\s+(\w+)[ \t]*\n", re.I | re.S)


def quote(text: str, mark: str) -> str:
    return mark + text.replace("\\", "\\\\").replace(mark, "\\" + mark) + mark


def write_config(directory: str) -> None:
    def grants(items: list[str]) -> str:
        return "<grants>" + "".join(f"<query>GRANT {item}</query>" for item in items) + "</grants>"

    def filters(tables: list[str]) -> str:
        return "".join(f"<{name}><filter>id = -1</filter></{name}>" for name in tables)

    roles = "".join(f"<{name}>{grants(items)}</{name}>" for name, items in USERS.items())
    policy = "<databases>" + "".join(f"<{db}>{filters(tables)}</{db}>" for db, tables in HIDDEN_ROWS.items()) + "</databases>"
    os.makedirs(directory, exist_ok=True)
    with open(directory + "/users.xml", "w") as users:
        users.write(f"<clickhouse><profiles><default/></profiles><roles>{roles}</roles>"
                    f"<users><default><password/>{grants(list(USERS))}{policy}</default></users></clickhouse>")
    with open(directory + "/config.xml", "w") as config:
        config.write(f"<clickhouse><users_config>{directory}/users.xml</users_config></clickhouse>")


def execute(user: str, request: bytes, parameters: dict[str, str]) -> bytes:
    """Runs a statement, which its data may follow, in a new session with the parameters of a URL."""
    output_format = parameters.pop("default_format", "TabSeparated")
    with chdb.connect(ENGINE) as session:
        session.query("USE " + quote(parameters.pop("database", "default"), "`"))
        session.query("SET ROLE " + user)
        settings = [name + "=" + quote(value, "'") for name, value in parameters.items()]
        if settings:
            session.query("SET " + ", ".join(settings))
        insert = INSERT.match(request)
        if not insert:
            return bytes(session.query(request, output_format).bytes())
        # chDB ends inline data at an empty line, and its send_insert hides a violated constraint.
        with tempfile.NamedTemporaryFile(dir=sys.argv[1]) as data:
            data.write(memoryview(request)[insert.end():])
            data.flush()
            head, *tail = re.split(rb"(?= SETTINGS )", insert[1])
            source = b" FROM INFILE " + quote(data.name, "'").encode()
            session.query(b"".join([head, source, *tail, b" FORMAT ", insert[2]]))
        return b""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        parameters = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        request = self.read_body()
        if "query" in parameters:
            request = parameters.pop("query").encode() + b"\n" + request
        for name in ("wait_end_of_query", "query_id"):
            parameters.pop(name, None)
        logins = self.logins(parameters)
        user = next((name for name in USERS if f"{name}:{PASSWORD}" in logins), None)
        if not request:
            self.respond(200, b"Ok.\n")
        elif user is None:
            self.respond(403, b"Code: 516. DB::Exception: Authentication failed. (AUTHENTICATION_FAILED)\n")
        else:
            try:
                status, body = 200, execute(user, request, parameters)
            except Exception as error:
                status, body = 500, str(error).encode()
            self.respond(status, body)

    do_GET = do_POST

    def logins(self, parameters: dict[str, str]) -> list[str]:
        return [
            base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode(),
            f"{self.headers['X-ClickHouse-User']}:{self.headers['X-ClickHouse-Key']}",
            parameters.pop("user", "") + ":" + parameters.pop("password", ""),
        ]

    def read_body(self) -> bytes:
        if self.headers["Transfer-Encoding"] != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        chunks: list[bytes] = []
        while not chunks or chunks[-1]:
            chunks.append(self.rfile.read(int(self.rfile.readline(), 16)))
            self.rfile.readline()
        return b"".join(chunks)

    def respond(self, status: int, body: bytes) -> None:
        self.send_response_only(status)
        code = re.search(rb"Code: (\d+)", body) if status != 200 else None
        if code:
            self.send_header("X-ClickHouse-Exception-Code", code[1].decode())
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def main() -> None:
    directory, port, tls_port, certificate, key = sys.argv[1:]
    ThreadingHTTPServer.request_queue_size = 128
    write_config(directory)
    with chdb.connect(ENGINE):  # the engine stops with its last session
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        secure = ThreadingHTTPServer(("127.0.0.1", int(tls_port)), Handler)
        secure.socket = context.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=secure.serve_forever, daemon=True).start()
        ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()


if __name__ == "__main__":
    main()
