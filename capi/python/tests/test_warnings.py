# SPDX-License-Identifier: Apache-2.0
"""Warnings about incomplete results, and notices about views that lag."""

import pytest

import nervix


def test_warnings(connection: nervix.Connection) -> None:
    connection.execute("CREATE TABLE t (v TEXT)")
    connection.execute("CREATE VIEW total AS SELECT sum(v::INT) AS n FROM t")
    connection.execute("START")
    assert connection.query("SELECT * FROM total").warnings == ()

    connection.execute("INSERT INTO t VALUES ('none')")
    warnings = connection.query("SELECT * FROM total").warnings
    assert [(w.code, w.relation) for w in warnings] == [("sql.incomplete", "total")]
    assert warnings[0].message.startswith("VIEW total is incomplete: 1 skipped row")
    assert connection.execute("INSERT INTO t SELECT '1' FROM total").warnings == warnings
    with connection.stream("SELECT * FROM total WHERE n < 0") as result:
        assert list(result) == []
        assert result.warnings == warnings
    with connection.subscribe("total") as subscription:
        assert subscription.warnings == warnings


def test_lag_notice(connection: nervix.Connection, caplog: pytest.LogCaptureFixture) -> None:
    connection.execute("CREATE TABLE t (id BIGINT)")
    connection.execute("CREATE VIEW pairs AS SELECT max(a.id * b.id) AS n FROM t a, t b")
    connection.execute("START")
    connection.execute("INSERT INTO t SELECT i FROM range(100000) r(i)")
    for timeout in (4, 20):  # a busy node sends the notice later
        with pytest.raises(nervix.Error):
            connection.query("SELECT * FROM pairs", timeout=timeout)
        if caplog.text:
            break
    connection.execute("DROP VIEW pairs")
    assert "waiting for VIEW pairs: it lags" in caplog.text
