// SPDX-License-Identifier: Apache-2.0

package postgres_test

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// compareInDialect runs clients on empty databases of PostgreSQL's dialect and of the real server.
func compareInDialect(t *testing.T, clients map[string]client) {
	reference := servers.Postgres(t)
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	for name, run := range clients {
		t.Run(name, func(t *testing.T) {
			pgclient.Connect(t, reference.URL).Run("CREATE DATABASE " + name)
			want := run(t, "postgresql://test@"+reference.Addr+"/"+name)
			pgclient.CreateDatabase(t, node, name)
			if got := run(t, pgclient.URL(node, name)); got != want || got == "" {
				t.Errorf("-PostgreSQL +Nervix:\n%s", cmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")))
			}
		})
	}
}

// inBerlin is program with a time zone other than UTC.
func inBerlin(arguments ...string) client {
	return program("env", append([]string{"PGTZ=Europe/Berlin", "TZ=Europe/Berlin"}, arguments...)...)
}

func TestToolsOfPostgreSQL(t *testing.T) {
	compareInDialect(t, map[string]client{"pgbench": usePgbench, "fdw": useForeignTables})
}

func TestOtherTools(t *testing.T) {
	soak.Only(t, "it installs and imports five large programs")
	home := servers.Program(t, "pgtools")
	python := filepath.Join(home, "bin", "python")
	t.Setenv("NODE_PATH", filepath.Join(home, "node_modules"))
	compareInDialect(t, map[string]client{
		"alembic": inBerlin(python, "use_alembic.py"),
		"django":  inBerlin(python, "use_django.py"),
		"ibis":    inBerlin(python, "use_ibis.py"),
		"pgcli":   inBerlin(python, "use_pgcli.py"),
		"knex":    inBerlin("node", "use_knex.js"),
	})
}

func TestMigrationTools(t *testing.T) {
	soak.Only(t, "it downloads and builds three large libraries")
	tools, jars := filepath.Join(t.TempDir(), "tools"), t.TempDir()
	program("go", "-C", "migrations", "build", "-o", tools, ".")(t, "postgresql:///none")
	program("mvn", "-q", "-B", "-f", "migrations/pom.xml", "dependency:copy-dependencies",
		"-DoutputDirectory="+jars)(t, "postgresql:///none")
	migrating := func(tool client, query string) client {
		return func(t *testing.T, address string) string {
			conn := pgclient.Connect(t, address)
			// PostgreSQL has no such setting.
			_, _ = conn.Try("ALTER DATABASE " + conn.Run("SELECT current_database()") + " SET foreign_keys = not_enforced")
			return tool(t, address) + conn.Run(query)
		}
	}
	const people = "SELECT * FROM people ORDER BY mood; SELECT * FROM glad"
	compareInDialect(t, map[string]client{
		"migrate": migrating(program(tools, "migrate"), people),
		"flyway":  migrating(program("java", "-cp", jars+"/*", "migrations/UseFlyway.java"), people),
		"gorm":    migrating(program(tools, "gorm"), "SELECT id, name FROM customers; SELECT * FROM orders"),
	})
}

func usePgbench(t *testing.T, address string) string {
	pgbench := filepath.Join(servers.Program(t, "postgres"), "pgbench")
	inBerlin(pgbench, "--initialize", "--quiet")(t, address)
	inBerlin(pgbench, "--client=3", "--transactions=10", "--max-tries=1000", "--random-seed=1")(t, address)
	return pgclient.Connect(t, address).Run(`SELECT count(*), sum(delta) FROM pgbench_history;
		SELECT * FROM pgbench_accounts WHERE abalance <> 0 ORDER BY aid;
		SELECT * FROM pgbench_tellers ORDER BY tid; SELECT * FROM pgbench_branches`)
}

// useForeignTables reads and writes the database from the real server, through postgres_fdw.
func useForeignTables(t *testing.T, address string) string {
	pgclient.Connect(t, address).Run(`CREATE SCHEMA shop;
		CREATE TABLE shop.orders (id int PRIMARY KEY, name varchar(9), amount numeric(8,2), at timestamptz, doc jsonb)`)
	parsed := nodes.Must(url.Parse(address))
	password, _ := parsed.User.Password()
	conn := pgclient.Connect(t, servers.Postgres(t).URL)
	defer conn.Run("DROP EXTENSION postgres_fdw CASCADE")
	conn.Run(fmt.Sprintf(`CREATE EXTENSION postgres_fdw; SET TIME ZONE 'Europe/Berlin';
		CREATE SERVER remote FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '%s', port '%s', dbname 'fdw');
		CREATE USER MAPPING FOR PUBLIC SERVER remote OPTIONS (user '%s', password '%s')`,
		parsed.Hostname(), parsed.Port(), parsed.User.Username(), password))
	return conn.Run(`IMPORT FOREIGN SCHEMA shop FROM SERVER remote INTO public;
		INSERT INTO orders VALUES (1, 'a_b', 1.5, '2026-07-01 00:30', '{"n": 1}'),
			(2, 'axb', NULL, NULL, NULL), (3, 'c', 7, NULL, '[]');
		UPDATE orders SET amount = amount * 2 WHERE id / 2 = 1;
		SELECT * FROM orders ORDER BY amount DESC LIMIT 3;
		SELECT id FROM orders WHERE name LIKE 'a\_b' AND doc @> '{"n": 1}' AND at < '2026-07-01 01:00';
		SELECT a.id / 2, sum(b.amount) FROM orders a LEFT JOIN orders b ON b.id = a.id + 1 GROUP BY 1 ORDER BY 1`)
}
