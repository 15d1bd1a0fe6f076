// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// TestTypesAndRoutinesOutliveTheirNode covers export, apply, UNDROP, backup and a crash in a transaction.
func TestTypesAndRoutinesOutliveTheirNode(t *testing.T) {
	w := nodes.NewWorkspace(t)
	node := w.Serve("--default-dialect=postgres")
	conn := pgclient.CreateDatabase(t, node, "shop")
	conn.Run(`CREATE SCHEMA s; CREATE TYPE s."Level" AS ENUM ('low', 'it''s', 'high'); CREATE SEQUENCE tickets START 5;
		CREATE FUNCTION urgent(l s."Level") RETURNS bool LANGUAGE sql RETURN l > 'low';
		CREATE TABLE t (l s."Level", u bool GENERATED ALWAYS AS (urgent(l)) STORED);
		CREATE VIEW v AS SELECT max(l) FROM t`)
	conn.Expect("INSERT INTO t VALUES ('low'), ('high'); SELECT nextval('tickets')", "5")

	exported := w.Nervix("--domain", "shop", "export").Must(t)
	nodes.Contains(t, w.Apply(exported), "nothing to do")
	w.Apply(strings.Replace(exported, "'high')", "'high', 'critical')", 1))
	w.Write("lossy.sql", strings.Replace(exported, ", 'high')", ")", 1))
	nodes.Contains(t, w.Nervix("apply", "lossy.sql").Stderr, "cannot lose a value")

	conn.Run("DROP VIEW v")
	conn.Run(`ALTER TYPE s."Level" ADD VALUE 'fatal'`)
	conn.Run("UNDROP VIEW v")
	conn.Expect("INSERT INTO t VALUES ('fatal') RETURNING u", "t")
	conn.Expect("SELECT * FROM v", "fatal")

	w.Exec("shop", "BACKUP DOMAIN shop TO 'shop.tar'")
	w.Exec("shop", "RESTORE DOMAIN shop AS copy FROM 'shop.tar'")
	w.Exec("copy", "START")
	restored := pgclient.Connect(t, pgclient.URL(node, "copy"))
	restored.Expect("SELECT l, urgent(l) FROM t ORDER BY l LIMIT 1", "low|f")
	restored.Expect("SELECT nextval('tickets')", "6")
	restored.ExpectError("DROP FUNCTION urgent", "2BP01")

	conn.Run("BEGIN; CREATE TYPE unfinished AS ENUM ('a'); CREATE TABLE u (x unfinished); INSERT INTO u VALUES ('a')")
	node.Kill()
	conn = pgclient.Connect(t, pgclient.URL(node.Restart(), "shop"))
	nodes.Eventually(t, "the type of the open transaction is dropped", func() bool {
		return !strings.Contains(conn.Run("LIST TYPES"), "unfinished")
	})
	conn.Expect("SELECT typname FROM pg_type WHERE typtype = 'e'", "Level")
	conn.Expect("SELECT * FROM v", "fatal")
}

func TestUncommittedTypesAndRoutinesArePrivate(t *testing.T) {
	_, first, second := twoSessions(t)
	const listed = "SELECT (SELECT count(*) FROM pg_type WHERE typname = 'mood') + count(*) FROM pg_proc WHERE proname = 'one'"
	first.Run("BEGIN; CREATE TYPE mood AS ENUM ('ok'); CREATE FUNCTION one() RETURNS int LANGUAGE sql RETURN 1")
	first.Expect("SELECT 'ok'::mood, public.one()", "ok|1")
	first.Expect(listed, "2")

	second.Expect(listed, "0")
	second.ExpectError("SELECT 'ok'::mood", "42704")
	second.ExpectError("CREATE TABLE t (m public.mood)", "42704")
	second.ExpectError("SELECT one()", "42883")
	second.ExpectError("CREATE VIEW v AS SELECT public.one()", "42883")

	first.Run("COMMIT")
	second.Expect("SELECT 'ok'::mood, one()", "ok|1")
	second.Expect(listed, "2")
}
