// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const shop = `CREATE DATABASE shop DIALECT postgres;
USE shop;
CREATE TABLE t (n int PRIMARY KEY CHECK (n > 0), s varchar(2) DEFAULT 'a');
CREATE SCHEMA crm;
CREATE TABLE crm.users (id serial PRIMARY KEY, name text UNIQUE);
CREATE VIEW halves AS SELECT n / 2 AS half, s FROM t;
`

func TestDialectStaysWithItsDatabase(t *testing.T) {
	w := nodes.NewWorkspace(t)
	node := w.Serve()
	w.Apply(shop)
	w.Exec("shop", "INSERT INTO t VALUES (15 / 2)")
	w.Exec("shop", "INSERT INTO crm.users VALUES (0, 'ann')")
	id := 0
	check := func() {
		t.Helper()
		conn := pgclient.Connect(t, pgclient.URL(node, "shop"))
		conn.Expect("SELECT half, half / 2, s FROM halves", "3|1|a")
		conn.ExpectError("INSERT INTO t VALUES (0)", "23514")
		id++
		conn.Expect("SET search_path = crm; INSERT INTO users DEFAULT VALUES RETURNING id", fmt.Sprint(id))
		conn.ExpectError("INSERT INTO users VALUES (9, 'ann')", "23505")
	}
	check()

	exported := w.Nervix("export", "--domain", "shop").Must(t)
	nodes.Contains(t, exported, "DIALECT postgres")
	w.Apply(exported)
	for _, change := range [][2]string{
		{"postgres", "duckdb"}, {"varchar(2)", "varchar(3)"}, {"n > 0", "n > 1"}, {" UNIQUE", ""}, {"serial", "int"},
	} {
		w.Write("changed.sql", strings.Replace(shop, change[0], change[1], 1))
		if w.Nervix("apply", "changed.sql").Code == 0 {
			t.Errorf("apply accepts %s", change[1])
		}
	}

	w.Nervix("backup", "domain", "shop", "--output", "shop.tar").Must(t)
	w.Exec("shop", "DROP DATABASE shop")
	w.Nervix("restore", "domain", "shop", "--input", "shop.tar").Must(t)
	w.Exec("shop", "START")
	check()
	node.Kill()
	node = node.Restart()
	check()
}

func TestStreamingClauses(t *testing.T) {
	w := nodes.NewWorkspace(t)
	w.Write("in.ndjson", `{"ts": "2026-03-01T09:10:00Z", "n": 7, "doc": {"b":1,"a":2}}`+"\n")
	w.Append("in.ndjson", `{"ts": "2026-03-01T11:00:00Z"}`)
	conn := pgclient.CreateDatabase(t, w.Serve("--default-dialect=postgres"), "plant")
	conn.Run(`CREATE TABLE readings (ts timestamptz, n int, doc jsonb, half AS n / 2,
			WATERMARK FOR ts AS ts - INTERVAL '5' SECOND)
			FROM FILE 'in.ndjson' DECODE JSON;
		CREATE MATERIALIZED VIEW hourly AS SELECT window_start, sum(half), max(doc::text), duckdb.arg_max(n, ts)
			FROM TUMBLE(readings, ts, INTERVAL '1' HOUR) GROUP BY window_start, window_end`)
	nodes.Eventually(t, "the window", func() bool { return conn.Run("FROM hourly") != "" })
	conn.Expect("FROM hourly", `2026-03-01 09:00:00+00|3|{"a": 2, "b": 1}|7`)
}

func TestAdditionsToDuckDBDialect(t *testing.T) {
	conn := pgclient.CreateDatabase(t, nodes.NewWorkspace(t).Serve("--query-memory=16MiB"), "duck")
	conn.Run("CREATE TABLE t (n int DEFAULT 7 CHECK (n < 9))")
	conn.Expect("INSERT INTO t DEFAULT VALUES RETURNING n / 2", "3.5")
	conn.ExpectError("UPDATE t SET n = 9", "23514")
	conn.Run("CREATE TABLE ranks (n bigserial UNIQUE); INSERT INTO ranks VALUES (DEFAULT), (DEFAULT)")
	conn.Expect("UPDATE ranks SET n = n + 1; SELECT sum(n) FROM ranks", "5")
	conn.ExpectError("INSERT INTO ranks DEFAULT VALUES", "23505")
	conn.ExpectError("SELECT error('the value is outside the range of the type') FROM ranks", "22000")
	field := nodes.Must(conn.Prepare(t.Context(), "", "SELECT 1, n AS other FROM t")).Fields[1]
	conn.Expect(fmt.Sprintf("SELECT attname FROM pg_attribute WHERE attrelid = %d AND attnum = %d",
		field.TableOID, field.TableAttributeNumber), "n")
	conn.Expect("PREPARE p (int) AS SELECT $1 / 2; EXECUTE p (1 + 2)", "1.5")
	conn.Expect("SET intervalstyle = iso_8601; SELECT INTERVAL 90 MINUTE", "PT1H30M")
	conn.ExpectError("SET TIME ZONE 'Europe/Berlin'", "22023")

	conn.Expect("WITH RECURSIVE r AS (FROM t UNION SELECT (n + 1) % 3 FROM r) SELECT sum(n) FROM r", "10")
	const endless = "WITH RECURSIVE r(s) AS (SELECT repeat('x', %d) UNION ALL FROM r) SELECT count(*) FROM r"
	conn.ExpectError(fmt.Sprintf(endless, 100_000), "53200")
	conn.ExpectError("SET statement_timeout = 1; "+fmt.Sprintf(endless, 1), "57014")
	conn.ExpectError("CREATE MATERIALIZED VIEW v AS "+fmt.Sprintf(endless, 1), "0A000")
}

func TestHintForCalendarDaysInAZone(t *testing.T) {
	conn := newPair(t).ours
	conn.Run("SET TIME ZONE 'Europe/Berlin'; CREATE TABLE events (ts timestamptz)")
	const view = "CREATE MATERIALIZED VIEW recent AS SELECT ts FROM events WHERE ts > now() - interval "
	_, err := conn.Exec(t.Context(), view+"'1 day'")
	nodes.Contains(t, fmt.Sprintf("%#v", err), "write '24 hours'")
	conn.Run(view + "'24 hours'")
}
