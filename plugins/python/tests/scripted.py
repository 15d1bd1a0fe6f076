# SPDX-License-Identifier: Apache-2.0
"""A connector for the tests. Its reader makes the calls that the lines of a file name, such as ["upsert", {"id": 1}].

Its kind is the name of the program. That of a capture is "capture", and its lines begin with the name of a table.
"""

import datetime
import decimal
import json
import logging
import os
import sys
import time
from pathlib import Path

from nervix_connector import Capture, Column, Connector, DefinitiveError, Option, Replay, Sink, Source, Table, serve


def calls_in(path):
    return [json.loads(line) for line in Path(path).read_text().splitlines(keepends=True) if line.endswith("\n")]


def first_time(marker):
    """Reports whether no process has called it with this path before."""
    try:
        Path(marker).touch(exist_ok=False)
    except FileExistsError:
        return False
    return True


class Script:
    def __init__(self, request):
        self.path = request.client["path"]
        logging.debug("opened by %d", os.getpid())
        if password := request.client.get("password"):
            raise DefinitiveError(f"the password {password} is wrong")

    def read(self, cursor, out):
        calls = calls_in(self.path)
        for number in range(int(cursor or 0), len(calls)):
            match calls[number]:
                case ["checkpoint"]:
                    out.checkpoint(b"%d" % (number + 1))
                case ["fail once", seconds]:
                    if first_time(f"{self.path}.{number}"):
                        time.sleep(seconds)  # lets the host store rows beyond the checkpoint
                        raise ConnectionError("scripted")
                case ["many", count]:
                    for n in range(count):
                        out.insert({"id": n})
                case ["typed"]:
                    noon = datetime.datetime(2026, 3, 1, 12)
                    out.insert({"seen": noon, "day": noon.date(), "price": decimal.Decimal("1.5E+2"), "data": b"\xff"})
                case [method, *arguments]:
                    getattr(out, method)(*arguments)

    def close(self):
        pass


class Database(Script):
    def read(self, cursor, out):
        calls = calls_in(self.path)
        start = int(cursor) if cursor else len(calls)
        for table in out.tables:
            if table.needs_snapshot:
                last_calls = {row["id"]: (method, row) for name, method, row in calls if name == table.name}
                table.begin_snapshot()
                for method, row in last_calls.values():
                    if method == "upsert":
                        table.upsert(row)
                table.end_snapshot()
        for name, method, row in calls[start:]:
            getattr(out.table(name), method)(row)
        out.checkpoint(b"%d" % len(calls))


class Values:
    """Fails once, and then writes each row unless its name is "bad"."""

    def __init__(self, request):
        self.path = request.client["path"]

    def write(self, batch):
        if first_time(f"{self.path}.failed"):
            raise ConnectionError("scripted")
        with open(self.path, "a") as file:
            for index, row in enumerate(batch.values.to_pylist()):
                if row["name"] == "bad":
                    batch.reject(index, "a bad name")
                else:
                    print(json.dumps(row), file=file)

    def close(self):
        pass


def describe(request):
    columns = [Column("id", "BIGINT"), Column("name", "VARCHAR")]
    names = [name for name in ("users", "items") if not Path(f"{request.client['path']}.{name}.dropped").exists()]
    return [Table(name, columns, key=["id"]) for name in names]


kind = Path(sys.argv[0]).name
sources = {
    "log": Source(Script, Replay.DETERMINISTIC),
    "varies": Source(Script, Replay.VARIES),
    "capture": Capture(Database),
}
serve(
    Connector(
        kind=kind,
        client=[Option("path"), Option("password", secret=True)],
        source=sources[kind],
        sink=Sink(Values, any_values=True),
        describe=describe if kind == "capture" else None,
    )
)
