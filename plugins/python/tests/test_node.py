# SPDX-License-Identifier: Apache-2.0
"""The scripted connector on a real node."""

import json
import subprocess

import pytest
from conftest import PROGRAMS, eventually

KEYED = "CREATE TABLE t (id BIGINT PRIMARY KEY, name VARCHAR) FROM PLUGIN c DECODE JSON;"
CHECKPOINT = ["checkpoint"]


def row(id, name):
    return {"id": id, "name": name}


def test_each_row_counts_once(database):
    database.append(["many", 5], CHECKPOINT, ["many", 10_000], ["fail once", 1.5], CHECKPOINT)
    database.start(
        "log", "CREATE TABLE t (id BIGINT) FROM PLUGIN c DECODE JSON; CREATE VIEW v AS SELECT COUNT(*) n FROM t;"
    )
    database.expect("SELECT n FROM v", [(10_005,)])
    database.kill_connector()
    database.append(["many", 2], CHECKPOINT)
    database.expect("SELECT n FROM v", [(10_007,)])

    (failure,) = [record for record in database.log() if "ConnectionError: scripted" in record.get("trace", "")]
    assert failure["level"] == "ERROR"
    debug = [record for record in database.log() if record["msg"].startswith("connector: opened by")]
    assert (debug[0]["level"], debug[0]["ingestor"]) == ("DEBUG", failure["ingestor"])


@pytest.mark.parametrize("kind", ["log", "varies"])
def test_deletes_and_snapshots(database, kind):
    database.append(*(["upsert", row(n, "old")] for n in (1, 2, 3)), ["delete", {"id": 2}], CHECKPOINT)
    database.start(kind, KEYED)
    database.expect("SELECT * FROM t ORDER BY id", [(1, "old"), (3, "old")])
    snapshot = [["upsert", row(3, "new")], CHECKPOINT, ["fail once", 0], ["upsert", row(4, "new")]]
    database.append(["begin_snapshot"], *snapshot, ["end_snapshot"], CHECKPOINT)
    database.expect("SELECT * FROM t ORDER BY id", [(3, "new"), (4, "new")])


def test_values_of_python_reach_their_columns(database):
    database.append(["typed"], CHECKPOINT)
    columns = "day DATE PRIMARY KEY, seen TIMESTAMP, price DECIMAL(5,2), data BLOB"
    database.start("log", f"CREATE TABLE t ({columns}) FROM PLUGIN c DECODE JSON;")
    conditions = "day = DATE '2026-03-01' AND seen = TIMESTAMP '2026-03-01 12:00' AND price = 150"
    database.expect(f"SELECT octet_length(data) FROM t WHERE {conditions}", [(1,)])


def test_secret_is_removed_from_an_error(database):
    done = database.start("log", KEYED, config=", 'password' = 'hunter2-ü'", check=False)
    assert "the password <secret> is wrong" in done.stdout + done.stderr


def test_sink_is_reopened_and_rejects_single_rows(database):
    emitter = "CREATE EMITTER e FROM t TO PLUGIN c VALUES {'id' = input.id, 'name' = input.name};"
    database.start("log", f"CREATE TABLE t (id BIGINT, name VARCHAR); {emitter}")
    database.run("INSERT INTO t VALUES (1, 'bad'), (2, 'a'), (3, 'bad'), (4, NULL)")
    eventually(
        lambda: [json.loads(line) for line in database.path.read_text().splitlines()], [row(2, "a"), row(4, None)]
    )


def test_attached_process_serves_the_node(database):
    with subprocess.Popen(
        ["connectors/varies", "--attach", "connectors"], cwd=database.node, stderr=subprocess.PIPE, text=True
    ) as process:
        try:
            assert any("waiting for a node" in line for line in process.stderr)
            database.append(["upsert", row(1, "a")], CHECKPOINT)
            database.start("varies", KEYED)
            database.expect("SELECT * FROM t", [(1, "a")])
            assert [record["pid"] for record in database.log() if record["msg"] == "connector started"] == [process.pid]
        finally:
            process.terminate()


def test_mirror_follows_a_capture(database):
    database.append(
        ["users", "upsert", row(1, "Ada")], ["users", "upsert", row(2, "Bo")], ["items", "upsert", row(1, [7])]
    )
    database.start("capture", "CREATE MIRROR m FROM PLUGIN c;")
    database.expect("SELECT * FROM m_users ORDER BY id", [(1, "Ada"), (2, "Bo")])
    database.expect("SELECT * FROM m_items", [(1, "[7]")])

    database.kill_connector()
    database.append(["users", "delete", {"id": 1}], ["other", "upsert", row(3, "x")], ["users", "upsert", row(2, "Cy")])
    database.expect("SELECT * FROM m_users", [(2, "Cy")])

    database.run("CREATE TABLE again (LIKE SOURCE) FROM PLUGIN c SNAPSHOT TABLE 'users'")
    database.expect("SELECT * FROM again", [(2, "Cy")])


def test_misspelled_table_is_marked(database):
    database.start(
        "capture",
        "CREATE TABLE t (id BIGINT PRIMARY KEY) FROM PLUGIN c SNAPSHOT TABLE 'usres';"
        "CREATE TABLE empty (id BIGINT PRIMARY KEY) FROM PLUGIN c SNAPSHOT TABLE 'items';",
    )
    eventually(lambda: "the source has no such table" in database.run("SELECT * FROM t").stderr, True)
    assert "no such table" not in database.run("SELECT * FROM empty").stderr


@pytest.mark.parametrize("restarts", [False, True])
def test_dropped_table_is_marked_until_it_returns(database, restarts):
    def warnings():
        return database.run("SELECT * FROM own").stderr

    database.append(["users", "upsert", row(1, "old")])
    database.start("capture", "CREATE TABLE own (LIKE SOURCE) FROM PLUGIN c SNAPSHOT TABLE 'users';")
    database.expect("SELECT * FROM own", [(1, "old")])
    dropped = database.path.with_suffix(".users.dropped")
    dropped.touch()
    eventually(lambda: "the source has no such table" in warnings(), True)
    database.expect("SELECT * FROM own", [(1, "old")])

    # The table comes back with another row, of which the log has no change.
    if restarts:
        database.run("STOP")
    database.path.write_text(json.dumps(["users", "upsert", row(2, "new")]) + "\n")
    dropped.unlink()
    if restarts:
        database.run("START")
    database.expect("SELECT * FROM own", [(2, "new")])
    eventually(lambda: "no such table" in warnings(), False)


def test_capture_passes_verify(node, tmp_path):
    (tmp_path / "script").touch()
    feed = """sed 's/.*/["users", "upsert", &]/' >> script"""
    config = {"kind": "capture", "client": {"path": "script"}, "source": {"table": "users"}, "feed": feed}
    (tmp_path / "verify.json").write_text(json.dumps(config))
    command = [PROGRAMS / "nervixd", "connector", "verify", node / "connectors/capture", "--config=verify.json"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done
    assert "ok    source.window" in done.stdout
