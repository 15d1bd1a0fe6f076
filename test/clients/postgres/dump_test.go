// SPDX-License-Identifier: Apache-2.0

package postgres_test

import (
	"path/filepath"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestDumpLoadsIntoPostgreSQL(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	source := pgclient.CreateDatabase(t, node, "dumped")
	createSchema(t, source)
	source.Run(`CREATE SCHEMA shop;
		CREATE TABLE shop.items (id serial PRIMARY KEY, name varchar(9) UNIQUE DEFAULT 'x', n int CHECK (n > 0), doc jsonb);
		CREATE TABLE "Tags" (id int GENERATED ALWAYS AS IDENTITY (START WITH 5 INCREMENT BY 2) PRIMARY KEY, name text);
		CREATE TABLE unused (id bigserial PRIMARY KEY, name text);
		COMMENT ON TABLE shop.items IS 'it''s all';
		CREATE MATERIALIZED VIEW shop.tagged AS SELECT i.id, t.name FROM shop.items i JOIN "Tags" t USING (name)`)
	source.Run(`INSERT INTO shop.items (name, n, doc) VALUES ('a', 1, '{"k": [1]}'), (E'b\t', NULL, NULL);
		INSERT INTO "Tags" (name) VALUES ('a'), ('c')`)
	source.ExpectError("LOCK TABLE absent IN ACCESS SHARE MODE", "42P01")
	source.ExpectError("LOCK TABLE orders IN EXCLUSIVE MODE", "0A000")

	reference, dump := servers.Postgres(t), filepath.Join(t.TempDir(), "dump.sql")
	pgDump := filepath.Join(servers.Program(t, "postgres"), "pg_dump")
	program(pgDump, "--no-owner", "--file", dump)(t, pgclient.URL(node, "dumped"))
	pgclient.Connect(t, reference.URL).Run("CREATE DATABASE dumped")
	address := "postgresql://test@" + reference.Addr + "/dumped"
	program(reference.Psql, "-X", "--set", "ON_ERROR_STOP=1", "--file", dump)(t, address)

	target := pgclient.Connect(t, address)
	for _, sql := range []string{
		"SELECT * FROM orders ORDER BY 1; SELECT * FROM kinds ORDER BY 1; SELECT * FROM totals ORDER BY 1",
		`SELECT * FROM shop.items ORDER BY 1; SELECT * FROM "Tags" ORDER BY 1; SELECT * FROM shop.tagged ORDER BY 1`,
		"INSERT INTO shop.items (n) VALUES (2) RETURNING *",
		`INSERT INTO "Tags" (name) VALUES ('d') RETURNING *`,
		"INSERT INTO unused (name) VALUES ('e') RETURNING *",
		"SELECT obj_description('shop.items'::regclass, 'pg_class')",
		"SELECT indexdef FROM pg_indexes WHERE schemaname IN ('public', 'shop') ORDER BY indexname",
	} {
		target.Expect(sql, source.Run(sql))
	}
	target.ExpectError("INSERT INTO shop.items (name, n) VALUES ('z', 0)", "23514")
}

// TestDumpsGoBothWays passes a database from PostgreSQL to a node, from there to another database of the node, and back.
func TestDumpsGoBothWays(t *testing.T) {
	node, reference := nodes.NewWorkspace(t).Serve("--default-dialect=postgres"), servers.Postgres(t)
	newReference := func(name string) string {
		pgclient.Connect(t, reference.URL).Run("CREATE DATABASE " + name)
		return "postgresql://test@" + reference.Addr + "/" + name
	}
	load := func(address, file string) {
		program(reference.Psql, "-X", "--set", "ON_ERROR_STOP=1", "--file", file)(t, address)
	}
	dump := func(address string, flags ...string) string {
		file := filepath.Join(t.TempDir(), "dump.sql")
		program(filepath.Join(servers.Program(t, "postgres"), "pg_dump"), append(flags, "--file", file)...)(t, address)
		return file
	}
	original := newReference("original")
	load(original, "shop.sql")

	for _, name := range []string{"first", "second"} {
		conn := pgclient.CreateDatabase(t, node, name)
		conn.ExpectError("CREATE TABLE t (id int PRIMARY KEY REFERENCES t)", "0A000")
		conn.Run("ALTER DATABASE " + name + " SET foreign_keys = not_enforced")
	}
	load(pgclient.URL(node, "first"), dump(original))
	node.Stop()
	node = node.Restart()
	load(pgclient.URL(node, "second"), dump(pgclient.URL(node, "first")))
	returned := newReference("returned")
	load(returned, dump(pgclient.URL(node, "second"), "--no-owner"))

	want := pgclient.Connect(t, original)
	copies := []*pgclient.Conn{pgclient.Connect(t, pgclient.URL(node, "second")), pgclient.Connect(t, returned)}
	for _, sql := range []string{
		"SELECT * FROM customers ORDER BY id; SELECT * FROM shop.items ORDER BY size; SELECT * FROM orders ORDER BY state",
		"SELECT * FROM invoices ORDER BY 1; SELECT * FROM totals ORDER BY 1",
		"SELECT * FROM open_orders ORDER BY 1; SELECT * FROM furthest ORDER BY state",
		"INSERT INTO customers (name) VALUES ('cy') RETURNING id, code",
		"INSERT INTO shop.items (name) VALUES ('cap') RETURNING *",
		"INSERT INTO orders (customer) VALUES (3) RETURNING *",
		"INSERT INTO invoices DEFAULT VALUES RETURNING *",
		"SELECT nextval('tickets')",
		"SELECT conname, confrelid::regclass::text, confdeltype FROM pg_constraint WHERE contype = 'f' ORDER BY 1",
		"SELECT obj_description('status'::regtype, 'pg_type'), obj_description('gross'::regproc, 'pg_proc')",
	} {
		rows := want.Run(sql)
		for _, conn := range copies {
			conn.Expect(sql, rows)
		}
	}
}

func TestDumpOmitsRowsOfStreams(t *testing.T) {
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	conn := pgclient.CreateDatabase(t, node, "streams")
	conn.Run(`CREATE VHOST hooks 'localhost'; CREATE ENDPOINT hook ON hooks PATH '/hook' TYPE HTTP;
		CREATE TABLE calls (n bigint) FROM ENDPOINT hook DECODE JSON;
		CREATE TABLE lines (n bigint) FROM FILE 'absent.ndjson' DECODE JSON;
		CREATE TABLE stored (n bigint)`)
	conn.Run("INSERT INTO stored VALUES (42)")
	pgDump := filepath.Join(servers.Program(t, "postgres"), "pg_dump")
	nodes.Contains(t, program(pgDump)(t, pgclient.URL(node, "streams")),
		"COPY public.calls (n) FROM stdin;\n\\.", "COPY public.lines (n) FROM stdin;\n\\.", "stdin;\n42\n")
	nodes.Contains(t, program(pgDump, "--inserts")(t, pgclient.URL(node, "streams")), "INSERT INTO public.stored VALUES (42)")
}
