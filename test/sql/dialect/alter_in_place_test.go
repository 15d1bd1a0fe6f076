// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

const lockTimedOut = "55P03"

func TestChangesInPlace(t *testing.T) {
	w := nodes.NewWorkspace(t)
	node := w.Serve("--default-dialect=postgres")
	conn := pgclient.CreateDatabase(t, node, "shop")
	conn.Run(`CREATE TABLE t (junk text, id serial PRIMARY KEY, n int, "Unit Price" text, code int UNIQUE, at timestamptz)
		RETENTION INTERVAL '9' DAY ON at;
		CREATE INDEX ON t ("Unit Price"); COMMENT ON COLUMN t."Unit Price" IS 'a\b'; CREATE TABLE keyless (n int, old int)`)
	conn.Run(`CREATE VIEW counts AS SELECT n, count(n) FROM t GROUP BY n; CREATE VIEW whole AS SELECT * FROM keyless;
		CREATE VIEW joined AS SELECT id, old FROM t LEFT JOIN keyless USING (n)`)
	conn.Run(`INSERT INTO t (junk, n, "Unit Price", code) VALUES ('j', 1, 'a', 10), ('j', 2, 'b', 20);
		INSERT INTO keyless VALUES (1, 7)`)
	for _, change := range []string{
		"t ALTER n SET DEFAULT 2", "t ALTER n SET NOT NULL", "t ADD CONSTRAINT low CHECK (n > 0)", "t DROP junk",
		`t RENAME "Unit Price" TO price`, "t RENAME at TO until", "t RENAME CONSTRAINT t_pkey TO pk",
		"t ADD secret text DEFAULT 'old'", "t DROP secret, ADD secret text", "t ADD tags text[] NOT NULL DEFAULT '{x}'",
		"t ALTER tags DROP DEFAULT", "t ALTER tags DROP NOT NULL", "keyless ADD since date DEFAULT '2020-02-03'",
	} {
		conn.Run("ALTER TABLE " + change)
	}
	conn.ExpectError("ALTER TABLE t ADD CHECK (n > 1)", "23514")
	conn.ExpectError("ALTER TABLE t ADD other int NOT NULL", "23502")
	conn.ExpectError("ALTER TABLE t ALTER COLUMNS (id int PRIMARY KEY) FROM (1)", "0A000")
	nodes.Contains(t, node.DialDomain("shop").Refused("ALTER TABLE t ALTER COLUMNS (id int PRIMARY KEY) FROM (1)"), "internal")
	conn.Run("UPDATE t SET secret = 'dropped'; ALTER TABLE t DROP secret, ADD secret text")
	conn.Run("BEGIN; ALTER TABLE t DROP price; ROLLBACK")
	conn.Expect("SELECT count(*) FROM nervix.restore_points", "3") // one for each DROP
	for _, view := range []string{"counts", "whole", "joined"} {
		nodes.Contains(t, conn.Run("DESCRIBE VIEW "+view), "generation: 1\n")
	}
	nodes.Contains(t, conn.Run("SHOW CREATE TABLE t"), "CONSTRAINT pk PRIMARY KEY", "DAY ON until")

	// The export describes the tables as they are, and a backup or a crash keeps their history.
	nodes.Contains(t, w.Apply(w.Nervix("--domain", "shop", "export").Stdout), "nothing to do")
	w.Nervix("backup", "domain", "shop", "--output", "shop.tar").Must(t)
	w.Nervix("restore", "domain", "shop", "--as", "restored", "--input", "shop.tar", "--resume").Must(t)
	node.Kill()
	node = nodes.Start(t, node.Options)
	for _, database := range []string{"shop", "restored"} {
		conn := pgclient.Connect(t, pgclient.URL(node, database))
		conn.ExpectError("INSERT INTO t (id, code) VALUES (9, 10)", "23505")
		conn.ExpectError("INSERT INTO t (id, n) VALUES (9, NULL)", "23502")
		conn.ExpectError("INSERT INTO t (id, n) VALUES (9, 0)", "23514")
		conn.Run("INSERT INTO t (price) VALUES ('a'); UPDATE t SET n = 1 WHERE id = 2")
		conn.Expect("SELECT * FROM t ORDER BY id", "1|1|a|10|NULL|{x}|NULL\n2|1|b|20|NULL|{x}|NULL\n3|2|a|NULL|NULL|NULL|NULL")
		conn.Expect("SELECT id FROM t WHERE price = 'a' ORDER BY id", "1\n3")
		conn.Expect("SELECT * FROM counts ORDER BY n", "1|2\n2|1")
		conn.Expect("SELECT * FROM joined ORDER BY id", "1|7\n2|7\n3|NULL")
		conn.Expect("SELECT * FROM keyless, whole", "1|7|2020-02-03|1|7")
		conn.Expect("SELECT col_description('t'::regclass, 3)", `a\b`)
	}
}

func TestViewsKeepStateThroughRenames(t *testing.T) {
	queries := []string{
		"SELECT a, sum(b), count(*) FROM t GROUP BY a",
		"SELECT x.id, x.a::text, max(u.b) FROM t x LEFT JOIN u ON x.a = u.id GROUP BY x.id",
		"SELECT * FROM t WHERE b > 1",
		"SELECT t.id, u.id AS other FROM u JOIN t USING (b)",
		"SELECT DISTINCT ON (a) a, b AS c FROM t ORDER BY a, b DESC",
		"SELECT id, rank() OVER (PARTITION BY a ORDER BY b) FROM t WHERE EXISTS (SELECT 1 FROM u WHERE u.id = a)",
		"SELECT sum(twice) FROM inlined",
		"SELECT max(sum) FROM v0",
	}
	p := newPair(t)
	p.run("CREATE TABLE t (id int PRIMARY KEY, a int, b int); CREATE TABLE u (id int, b int); INSERT INTO u VALUES (1, 2), (2, 3)")
	p.ours.Run("CREATE VIEW inlined NOT MATERIALIZED AS SELECT 2 * a AS twice FROM t")
	p.theirs.Run("CREATE VIEW inlined AS SELECT 2 * a AS twice FROM t")
	for i, query := range queries {
		p.run(fmt.Sprintf("CREATE VIEW v%d AS %s", i, query))
	}
	for round, change := range []string{
		`ALTER TABLE t RENAME a TO "Unit Price"`,
		`BEGIN; ALTER TABLE t RENAME b TO a; ALTER TABLE t RENAME "Unit Price" TO b; COMMIT`,
		"ALTER TABLE t RENAME id TO c",
	} {
		p.run(fmt.Sprintf("INSERT INTO t SELECT 10 * %d + g, g %% 3, g FROM generate_series(1, 5) g", round))
		p.run(change)
		p.run(fmt.Sprintf("DELETE FROM t WHERE (to_jsonb(t) ->> '%s')::int %% 10 = 2", []string{"id", "id", "c"}[round]))
		for i := range queries {
			sql := fmt.Sprintf("SELECT to_jsonb(v)::text FROM v%d v ORDER BY 1", i)
			nodes.Equal(t, p.ours.Run(sql), p.theirs.Run(sql))
			nodes.Contains(t, p.ours.Run(fmt.Sprint("DESCRIBE VIEW v", i)), "generation: 1\n")
		}
	}
}

// TestChangesOfRowsEqualPostgreSQL leaves rows in many layouts, and reads them by scans, indexes and views.
func TestChangesOfRowsEqualPostgreSQL(t *testing.T) {
	x := &interleaving{pair: newPair(t), t: t}
	changes := []string{
		"ALTER TABLE t ADD c# int", "ALTER TABLE t ADD c# text NOT NULL DEFAULT '@'", "ALTER TABLE t ADD c# bigint DEFAULT @",
		"ALTER TABLE t DROP c#", "ALTER TABLE t DROP IF EXISTS c1, ADD c1 int DEFAULT @", "ALTER TABLE t RENAME c# TO c#",
		"ALTER TABLE t ALTER c# SET NOT NULL", "ALTER TABLE t ALTER c# DROP NOT NULL", "CREATE INDEX ON t (c#)",
		"BEGIN; ALTER TABLE t ADD c# int DEFAULT @; ALTER TABLE t RENAME c# TO c#; UPDATE t SET n = n + 1 WHERE id = #; COMMIT",
	}
	writes := []string{"INSERT INTO t (n) VALUES (#)", "UPDATE t SET c# = '#' WHERE id % 3 = #", "DELETE FROM t WHERE id = @"}
	for seed := range soak.Seeds(1, 20) {
		x.Rand, x.history, x.numbers = rand.New(rand.NewPCG(seed, 0)), []string{fmt.Sprint("-- seed ", seed)}, 0
		x.run("DROP TABLE IF EXISTS t CASCADE; CREATE TABLE t (c1 int, c2 text, id serial PRIMARY KEY, n int)")
		x.run("CREATE INDEX ON t (n); CREATE VIEW v AS SELECT n, sum(id) FROM t GROUP BY n")
		x.run("INSERT INTO t (c1, c2, n) SELECT g, g, g % 3 FROM generate_series(1, 20) g")
		for range 40 {
			if !x.compare(x.ours, x.draw(changes, writes)) {
				x.run("ROLLBACK")
			}
			for _, sql := range []string{
				"SELECT * FROM t ORDER BY id", "SELECT * FROM v ORDER BY n",
				"SELECT * FROM t WHERE n = # ORDER BY id", "SELECT id FROM t WHERE c# = '#' ORDER BY id",
			} {
				x.compare(x.ours, x.draw([]string{sql}))
			}
		}
	}
}

// TestFailedMigrationsReleaseWriters covers a failed transaction, and the failure of the node of its session.
func TestFailedMigrationsReleaseWriters(t *testing.T) {
	const lock = "BEGIN; ALTER TABLE t ALTER n SET NOT NULL"
	node := nodes.NewWorkspace(t).Serve("--default-dialect=postgres")
	migration := pgclient.CreateDatabase(t, node, "shop")
	migration.Run("CREATE TABLE t (n int)")
	writer := pgclient.Connect(t, pgclient.URL(node, "shop"))
	writer.Run("SET lock_timeout = 20")

	// ROLLBACK TO can resume a transaction that has a savepoint.
	migration.Run(lock + "; SAVEPOINT s")
	migration.ExpectError("SELECT 1 / 0", "22012")
	writer.ExpectError("INSERT INTO t VALUES (1)", lockTimedOut)
	migration.Run("ROLLBACK TO s; RELEASE s")
	migration.ExpectError("SELECT 1 / 0", "22012")
	writer.Run("SET lock_timeout = '20s'; INSERT INTO t VALUES (2)")
	migration.Run("COMMIT")

	// An error releases only the locks that were taken after the newest savepoint.
	migration.Run("CREATE TABLE u (n int)")
	migration.Run(lock + "; SAVEPOINT s; ALTER TABLE u ALTER n SET NOT NULL")
	migration.ExpectError("SELECT 1 / 0", "22012")
	writer.Run("INSERT INTO u VALUES (NULL); SET lock_timeout = 20")
	writer.ExpectError("INSERT INTO t VALUES (1)", lockTimedOut)
	migration.ExpectError("SELECT 1", "25P02")
	migration.Run("ROLLBACK TO s; ALTER TABLE u ADD m int; ROLLBACK TO s")
	writer.ExpectError("INSERT INTO t VALUES (1)", lockTimedOut)
	migration.Run("COMMIT")
	writer.ExpectError("SET lock_timeout = '20s'; INSERT INTO t VALUES (NULL)", "23502")
	migration.Run("ALTER TABLE t ALTER n DROP NOT NULL")

	// The timeout is shorter than the age at which any lock counts as abandoned.
	migration.Run(lock)
	node.Kill()
	writer = pgclient.Connect(t, pgclient.URL(node.Restart(), "shop"))
	writer.Run("SET lock_timeout = '20s'; INSERT INTO t VALUES (NULL)")
	writer.Expect("SELECT * FROM t ORDER BY n", "2\nNULL")
}

func TestWritersWaitForMigrations(t *testing.T) {
	cluster := nodes.StartCluster(t, 2, nodes.Options{Flags: []string{"--default-dialect=postgres"}})
	first := pgclient.CreateDatabase(t, cluster.Nodes[0], "shop")
	first.Run("CREATE TABLE t (id serial PRIMARY KEY, n int)")
	second := pgclient.Connect(t, pgclient.URL(cluster.Nodes[1], "shop"))
	second.Run("INSERT INTO t (n) VALUES (1)")

	// A scan or a copy locks the table, and a write from before the commit does not pass the new constraint.
	for _, migration := range []string{
		"ALTER TABLE t ALTER n SET NOT NULL", "ALTER TABLE t ALTER n TYPE bigint",
		"ALTER TABLE t ADD m int; UPDATE t SET m = n",
	} {
		first.Run("BEGIN; SELECT * FROM t")
		second.Run("INSERT INTO t (n) VALUES (2); SET lock_timeout = 20")
		first.Run(migration)
		second.ExpectError("INSERT INTO t (n) VALUES (3)", lockTimedOut)
		second.Run("RESET lock_timeout; BEGIN; INSERT INTO t (n) VALUES (-1)")
		first.Run("COMMIT")
		second.ExpectError("COMMIT", "40001")
	}
	first.Expect("SELECT string_agg(n::text, '' ORDER BY id) FROM t", "1222")

	// The writer's node asks the other whether the session of a lock is alive.
	first.Run("BEGIN; ALTER TABLE t ADD CHECK (n < 9)")
	second.Run("SET lock_timeout = 2500")
	second.ExpectError("INSERT INTO t (n) VALUES (9)", lockTimedOut)
	first.Run("COMMIT")

	// Writers of both nodes race with the validation. Either the constraint or their violation is rejected.
	for round := range soak.Count(3, 50) {
		var writers sync.WaitGroup
		for _, node := range cluster.Nodes {
			conn := pgclient.Connect(t, pgclient.URL(node, "shop"))
			writers.Go(func() {
				for _, n := range []int{5, 5, 5, -5} {
					_, err := conn.Try(fmt.Sprintf("INSERT INTO t (n) VALUES (%d)", n))
					if err != nil && (n > 0 || pgclient.State(err) != "23514") {
						t.Errorf("round %d: the insert of %d fails: %v", round, n, err)
					}
				}
			})
		}
		_, err := first.Try("BEGIN; ALTER TABLE t ADD CONSTRAINT positive CHECK (n > 0); COMMIT")
		if err != nil {
			first.Run("ROLLBACK") // the writers wait for it
		}
		writers.Wait()
		if pgclient.State(err) == "23514" {
			first.Run("DELETE FROM t WHERE n < 0")
			continue
		}
		nodes.NoError(t, err)
		first.Expect("SELECT count(*) FROM t WHERE n < 0", "0")
		first.Run("ALTER TABLE t DROP CONSTRAINT positive")
	}
}
