// SPDX-License-Identifier: Apache-2.0

package pgwire

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestSQLStates(t *testing.T) {
	n := nodes.Start(t, nodes.Options{Flags: []string{"--query-memory=16MiB"}})
	c := pgclient.CreateDatabase(t, n, "shop")
	require.WriteFile(t, n.Root+"/in.ndjson", `{"id":1}`+"\n")
	c.Run(`CREATE TABLE t (id BIGINT PRIMARY KEY, s TEXT NOT NULL);
		CREATE VIEW v AS SELECT s, count(*) AS n FROM t GROUP BY s;
		CREATE TABLE sourced (id BIGINT) FROM FILE 'in.ndjson' FOLLOW DECODE JSON;
		CREATE VIEW pairs AS SELECT id FROM sourced a JOIN sourced b USING (id);
		INSERT INTO t VALUES (1, 'a')`)
	for _, e := range []struct{ state, sql string }{
		{"42601", "SELEC 1"},
		{"42601", "SELECT 'open"},
		{"0A000", "LISTEN x"},
		{"0A000", "BEGIN; INSERT INTO t VALUES (2, 'b'); SELECT * FROM v"},
		{"0A000", "COPY t TO 'out.csv'"},
		{"0A000", "COPY t FROM PROGRAM 'true'"},
		{"42803", "SELECT id, count(*) FROM t GROUP BY s"},
		{"42804", "SELECT s + id FROM t"},
		{"42P01", "SELECT * FROM missing"},
		{"42P01", "INSERT INTO missing VALUES (1)"},
		{"42P01", "CREATE VIEW w AS SELECT * FROM missing"},
		{"42P01", "DROP TABLE missing"},
		{"42703", "SELECT missing FROM t"},
		{"42703", "UPDATE t SET missing = 1"},
		{"42702", "SELECT id FROM t a JOIN t b ON a.id = b.id"},
		{"42883", "SELECT missing(id) FROM t"},
		{"42704", "SHOW missing"},
		{"42P07", "CREATE TABLE t (id BIGINT)"},
		{"42P07", "CREATE TABLE v (id BIGINT)"},
		{"42P04", "CREATE DATABASE shop"},
		{"2BP01", "DROP TABLE t"},
		{"23505", "INSERT INTO t VALUES (1, 'b')"},
		{"23502", "INSERT INTO t VALUES (2, NULL)"},
		{"22P02", "INSERT INTO t VALUES ('x', 'b')"},
		{"22P02", "SELECT s::BIGINT FROM t"},
		{"22P02", "SELECT 'x'::BIGINT"},
		{"22003", "INSERT INTO t VALUES (30000000000000000000, 'b')"},
		{"22003", "SELECT id + 9223372036854775807 FROM t"},
		{"22012", "SELECT id // 0 FROM t"},
		{"22012", "SELECT 1 % 0"},
		{"25006", "BEGIN READ ONLY; DELETE FROM t"},
		{"3B001", "BEGIN; ROLLBACK TO missing"},
		{"34000", "FETCH missing"},
		{"55000", "INSERT INTO sourced VALUES (1)"},
		{"55000", "SELECT * FROM pairs"},
		{"57014", "SET statement_timeout = 50; SUBSCRIBE v"},
		{"53200", "WITH RECURSIVE r(s) AS (SELECT repeat('x', 100000) UNION ALL FROM r) SELECT count(*) FROM r"},
	} {
		c.ExpectError(e.sql, e.state)
		c.Run("ROLLBACK")
	}

	c.ExpectError("SET app.long = '"+strings.Repeat("x", 9<<10)+"'", "54000")

	c.Run("BEGIN; UPDATE t SET s = 'b'")
	pgclient.Connect(t, pgclient.URL(n, "shop")).Run("UPDATE t SET s = 'c'")
	c.ExpectError("COMMIT", "40001")
	c.Expect("SELECT * FROM t", "1|c")
	c.Run("STOP")
	c.ExpectError("DELETE FROM t", "55000")
	nodes.Contains(t, n.Get("/metrics"), `nervix_postgres_errors_total{node="n1",sqlstate="23505"} 1`)
}

// The result has 250 MB, which is many times what a query may keep.
func TestMillionRowsInFlatMemory(t *testing.T) {
	n := nodes.Start(t, nodes.Options{Flags: []string{"--query-memory=32MiB"}})
	c := pgclient.CreateDatabase(t, n, "shop")
	c.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, s TEXT); INSERT INTO t SELECT i, repeat('x', 240) FROM generate_series(1, 1000) g(i)")
	peakAfter := func(thousands int) float64 {
		export := fmt.Sprintf("COPY (SELECT a.id, b.s FROM t a, t b WHERE a.id <= %d) TO STDOUT (FORMAT binary)", thousands)
		tag, err := c.PgConn().CopyTo(t.Context(), io.Discard, export)
		nodes.NoError(t, err)
		nodes.Equal(t, int(tag.RowsAffected()), 1000*thousands)
		return nodes.PeakMemory(t, n.PID())
	}
	small, large := peakAfter(200), peakAfter(1000)
	t.Logf("the peak grew from %.0f to %.0f MiB", small, large)
	if large-small > 100 && !nodes.Race() {
		t.Fail()
	}
}
