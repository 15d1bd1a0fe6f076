// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// connectSource publishes the tables of the reference, and creates the client db for it. It returns the
// clause FROM of a mirror or table.
func (p pair) connectSource(t *testing.T) string {
	config := p.theirs.Config()
	p.theirs.Run("CREATE PUBLICATION p FOR ALL TABLES")
	p.ours.Run(fmt.Sprintf("CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://%s@%s:%d/%s?sslmode=disable'}",
		config.User, config.Host, config.Port, config.Database))
	return "FROM POSTGRES db SLOT '" + config.Database + "' PUBLICATION 'p'"
}

// awaitEqual waits until both servers give a query the same types and rows.
func (p pair) awaitEqual(t *testing.T, sql string) {
	t.Helper()
	var got, want answer
	defer func() {
		if !slices.Equal(got.values, want.values) {
			t.Logf("got  %v\nwant %v", got, want)
		}
	}()
	want = ask(t, p.theirs, sql)
	nodes.NoError(t, want.err)
	nodes.Eventually(t, sql, func() bool {
		got = ask(t, p.ours, sql)
		return slices.Equal(got.values, want.values)
	})
}

func TestExpressionsOverMirrorAreEqualOrRejected(t *testing.T) {
	p := newPair(t)
	g, setup := newGenerator()
	g.table, g.hasLiterals = "app_awkward", false
	p.theirs.Run(setup + "; ALTER TABLE awkward ADD id int PRIMARY KEY DEFAULT 1")

	// These types have no values of their own.
	for name, declared := range map[string]string{"numeric": "numeric", "text": "varchar(60)", "timestamp": "timestamp(0)"} {
		for i, literal := range g.literals[name] {
			column := fmt.Sprint(name, i)
			p.theirs.Run("ALTER TABLE awkward ADD " + column + " " + declared + " DEFAULT " + literal)
			g.columns[name] = append(g.columns[name], column+"/*"+literal+"::"+declared+"*/")
		}
	}
	p.theirs.Run("CREATE VIEW app_awkward AS TABLE awkward")
	p.ours.Run("CREATE MIRROR app INCLUDING TYPES " + p.connectSource(t))
	p.awaitEqual(t, "TABLE app_awkward")
	g.compare(t, p)
}

func TestViewsOverSourceTypes(t *testing.T) {
	p := newPair(t)
	p.theirs.Run(`CREATE TYPE level AS ENUM ('low', 'high');
CREATE TABLE orders (id int PRIMARY KEY, quantity smallint, price numeric, created timestamp, options jsonb,
  wait interval, code char(3), token uuid, level level, note varchar(9), sizes int[]);
INSERT INTO orders VALUES (1, 3, 2.5, '2026-03-01 23:30', '{"gift": true, "size": 2}', '1 mon -2 days', 'a',
  'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'high', 'x', '{1,2}'),
  (2, 4, 10, '2026-02-01 12:00', '{}', '90 minutes', 'b', NULL, 'low', NULL, '{}')`)
	p.ours.Run("CREATE TABLE orders (LIKE SOURCE INCLUDING TYPES) " + p.connectSource(t) + " SNAPSHOT TABLE 'orders'")
	p.awaitEqual(t, "SELECT count(*) FROM orders")
	p.awaitEqual(t, `SELECT attname::text, format_type(atttypid, atttypmod) FROM pg_attribute
WHERE attrelid = 'orders'::regclass AND attnum > 0 AND attname <> 'level' ORDER BY attnum`)

	p.ours.Run("CREATE TYPE level AS ENUM ('low', 'high')")
	queries := []string{
		"SELECT id FROM orders WHERE level > 'low'::public.level OR level = ANY (ARRAY['high'::level])", // as in a dump
		"SELECT id, (created AT TIME ZONE 'UTC' AT TIME ZONE 'Europe/Berlin')::date AS day FROM orders ORDER BY id DESC",
		"SELECT sum(quantity) / 2 AS half, sum(price * quantity) AS total, sum(wait) AS wait FROM orders",
		`SELECT id, options -> 'size' AS size FROM orders WHERE options = '{"size":2,"gift":true}'`,
		"SELECT id, price FROM orders WHERE code = 'a  ' OR level < 'high' OR 2 = ANY (sizes) ORDER BY price",
		"SELECT id FROM orders WHERE token = 'A0EEBC999C0B4EF8BB6D6BB9BD380A11'",
	}
	for i, query := range queries {
		p.run(fmt.Sprint("CREATE VIEW v", i, " AS ", query))
	}
	for _, change := range []string{"SELECT", "UPDATE orders SET price = 20 / id, quantity = 8, wait = -wait"} {
		p.theirs.Run(change)
		for i := range queries {
			p.awaitEqual(t, fmt.Sprint("TABLE v", i))
		}
	}
}

func TestMirrorWithoutSourceTypesWarns(t *testing.T) {
	p := newPair(t)
	p.theirs.Run("CREATE TABLE orders (id bigint PRIMARY KEY, quantity int, note varchar(9))")
	source := p.connectSource(t)
	var notices string
	config := p.ours.Config()
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Message + "\n" }
	conn := nodes.Must(pgx.ConnectConfig(t.Context(), config))
	defer conn.Close(t.Context())
	for _, step := range []struct {
		sql   string
		warns bool
	}{
		{"CREATE MIRROR app " + source, true},
		{"SELECT id, note FROM app_orders", false},
		{"SELECT sum(quantity) / 2 FROM app_orders", true},
		{"SELECT quantity FROM app_orders", false}, // the session has had the warning
		{"CREATE VIEW notes AS SELECT note FROM app_orders ORDER BY note", false},
		{"CREATE VIEW total AS SELECT sum(quantity) FROM app_orders", true},
	} {
		notices = ""
		_, err := conn.Exec(t.Context(), step.sql)
		nodes.NoError(t, err)
		if strings.Contains(notices, "INCLUDING TYPES") != step.warns {
			t.Errorf("%s: got the notices %s", step.sql, notices)
		}
	}
}
