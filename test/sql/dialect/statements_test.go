// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// TestStatements runs each line of a script on both servers, and expects the same columns, rows or
// SQLSTATE. A line that starts with ! must be rejected here.
func TestStatements(t *testing.T) {
	scripts := []string{
		"statements", "constraints", "definitions", "schemas", "names", "spellings", "functions", "numerics", "views",
		"computed", "sequences", "enums", "routines", "timestamps", "migrations", "jsonpath",
	}
	for _, name := range scripts {
		t.Run(name, func(t *testing.T) { runScript(t, "testdata/"+name+".sql") })
	}
}

func runScript(t *testing.T, path string) {
	p := newPair(t)
	for line := range strings.Lines(string(nodes.ReadFile(t, path))) {
		switch line[0] {
		case '\n', '-':
		case '!':
			if got := ask(t, p.ours, line[1:]); got.err == nil {
				t.Errorf("%sgot %v, want an error", line, got)
			}
		default:
			got, want := ask(t, p.ours, line), ask(t, p.theirs, line)
			if !slices.Equal(got.values, want.values) || pgclient.State(got.err) != pgclient.State(want.err) {
				t.Errorf("%s got %v\nwant %v", line, got, want)
			} else if !slices.Equal(got.names, want.names) {
				t.Errorf("%sgot the columns %q, want %q", line, got.names, want.names)
			}
		}
	}
}

// pgx sends and receives most of these types in the binary format.
func TestDriverValuesAndCopy(t *testing.T) {
	p := newPair(t)
	p.run("SET TIME ZONE 'Asia/Kolkata'")
	p.run("CREATE TABLE t (id uuid PRIMARY KEY, doc jsonb, wall timestamp, at timestamptz, n numeric, s varchar(3) DEFAULT 'x')")
	observe := func(conn *pgclient.Conn) (seen []string) {
		query := func(sql string, arguments ...any) {
			rows, _ := conn.Query(t.Context(), sql, arguments...)
			for rows.Next() {
				seen = append(seen, fmt.Sprint(nodes.Must(rows.Values())))
			}
			if rows.Err() != nil {
				t.Errorf("%s: %v", sql, rows.Err())
			}
		}
		id, noon := [16]byte{0xab}, time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
		query("INSERT INTO t VALUES ($1, $2, $3, $4, $5) RETURNING id, doc, wall, at, s",
			id, `{"b":1,"a":2}`, noon, noon, "0.123456789")
		query("UPDATE t SET wall = $1, at = $2 WHERE id = ANY ($3) RETURNING wall::text, at::text",
			"2026-07-01 00:30+02", "2026-07-01 00:30", [][16]byte{id})
		query("SELECT doc ->> $1, $2 / 2, (n * $3)::float8 FROM t WHERE doc @> $4 AND id = $5 LIMIT $6",
			"a", 7, "1.00000001", `{"b":1.0}`, id, 1)
		query("WITH RECURSIVE r(n) AS (SELECT $1::int UNION ALL SELECT n + $2 FROM r WHERE n < 9) SELECT sum(n) + $3 FROM r",
			1, 2, 3)
		const wide = "98765432109876543210.123456789012345678"
		query("SELECT w * w, -w * w * w FROM (SELECT $1::numeric(38,18) AS w) f", wide)
		query("SELECT $1::numeric * $2::numeric", "1234567890123.000000000001", "1234567890123.000000000001")

		for _, tenant := range []string{"a", "b"} { // the second execution reuses the prepared statement
			conn.Run("SET app.tenant = " + tenant)
			query("SELECT doc ->> current_setting('app.tenant'), current_setting('app.other', true) FROM t")
		}

		for _, last := range []string{"long", "ab  "} {
			line := strings.Repeat("F", 32) + "\t{\"z\":1e1}\t2026-01-01 01:00+05\t2026-01-01 01:00\t1.0000001\t" + last + "\n"
			_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(line), "COPY t FROM STDIN")
			seen = append(seen, pgclient.State(err))
		}
		var copied strings.Builder
		nodes.Must(conn.PgConn().CopyTo(t.Context(), &copied,
			"COPY (SELECT id, doc, wall, at, n, s FROM t ORDER BY id) TO STDOUT"))
		return append(seen, copied.String())
	}
	nodes.Equal(t, strings.Join(observe(p.ours), "\n"), strings.Join(observe(p.theirs), "\n"))
}

func TestForeignKeysThatAreNotEnforced(t *testing.T) {
	_, conn, _ := twoSessions(t)
	conn.Run("CREATE TABLE t (id int PRIMARY KEY, a int REFERENCES t ON DELETE CASCADE NOT ENFORCED, b int)")
	conn.Run("ALTER TABLE t ADD FOREIGN KEY (b) REFERENCES t (id) NOT ENFORCED, DROP CONSTRAINT t_a_fkey")
	conn.Run("ALTER TABLE t RENAME b TO c; INSERT INTO t VALUES (1, 2, 3)")
	nodes.Contains(t, conn.Run("SHOW CREATE TABLE t"), "t_b_fkey FOREIGN KEY (c) REFERENCES t (id) NOT ENFORCED")
	nodes.Equal(t, strings.Count(conn.Run("SHOW CREATE TABLE t"), "REFERENCES"), 1)
}

func TestProductIsRoundedOrSaysWhatToDo(t *testing.T) {
	_, conn, _ := twoSessions(t)
	conn.Run("CREATE TABLE t (w numeric(38,18)); CREATE VIEW squares AS SELECT w * w AS square FROM t")
	conn.Run("INSERT INTO t VALUES (1234.5), (0.000000000000001), (0.000000000000002)")
	conn.Expect("SELECT count(*), min(square)::float8, max(square)::float8 FROM squares", "3|0|1523990.25")
	conn.Expect("SELECT max(n) FROM (SELECT count(*) AS n FROM t GROUP BY w * w) g", "2")

	conn.Run("INSERT INTO t VALUES (100000000)")
	_, err := conn.Try("SELECT count(*) FROM t GROUP BY w * w")
	nodes.Contains(t, fmt.Sprint(err), "round it or its operands")
}

func TestSequenceFunctionInAnExpressionSaysWhatToDo(t *testing.T) {
	_, conn, _ := twoSessions(t)
	conn.Run("CREATE SEQUENCE s")
	for _, query := range []string{"SELECT 1, nextval('s')", "SELECT lastval() + 1"} {
		_, err := conn.Try(query)
		nodes.Contains(t, fmt.Sprint(err), "must be the only column of a query")
	}
}

// The scripts cannot show this, because they ignore the trailing zeros of a numeric.
func TestTrimScaleRemovesZeros(t *testing.T) {
	_, conn, _ := twoSessions(t)
	conn.Run("CREATE TABLE t (n numeric(10,2)); INSERT INTO t VALUES (0), (1.5), (100)")
	conn.Expect("SELECT trim_scale(n) FROM t ORDER BY n", "0\n1.5\n100")
}

func TestCheckUsesExactProduct(t *testing.T) {
	_, conn, _ := twoSessions(t)
	conn.Run("CREATE TABLE t (w numeric(38,18) CHECK (greatest(w * w, 0) > 0))")
	conn.Run("INSERT INTO t VALUES (0.000000000000000001)")

	conn.Run("CREATE TABLE u (w numeric(38,18) CHECK (w * w BETWEEN 1 AND 1e20))")
	conn.Run("INSERT INTO u VALUES (1000000000)")
	_, err := conn.Try("INSERT INTO u VALUES (0.999999999999999999)")
	nodes.Contains(t, fmt.Sprint(err), "violates")
}
