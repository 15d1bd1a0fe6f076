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
