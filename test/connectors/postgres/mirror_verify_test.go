// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// verified runs VERIFY MIRROR, and returns its rows with single spaces.
func verified(s *nodes.Session, clause string) string {
	_, rows, _ := strings.Cut(s.Do("VERIFY MIRROR shop "+clause).Text, "\n")
	return strings.Join(strings.Fields(rows), " ")
}

func TestRestoredTargetIsRepaired(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2)")
	m.Serve()
	m.Apply(m.program(createMirror + "START;"))
	m.awaitCopy("t", "TABLE t")
	m.Node.Stop()

	// Lost rows are written again, but only REPAIR deletes one.
	m.target.query("DELETE FROM t; INSERT INTO t VALUES (1, 0), (3, 3)")
	s := m.Serve().DialDomain("d")
	m.awaitCopy("t", "TABLE t UNION VALUES (3, 3)")
	awaitListed(t, s, "tables", "t", "VERIFY MIRROR shop REPAIR")
	untouched := m.target.query("SELECT xmin FROM t WHERE id = 1")
	nodes.Equal(t, verified(s, "REPAIR"), "t 2 0 1 0")
	m.target.want("SELECT xmin FROM t WHERE id <> 2", untouched)
	nodes.Contains(t, s.Do("DESCRIBE MIRROR shop").Text, "incomplete=no")

	m.target.query("TRUNCATE t")
	m.source.query("INSERT INTO t VALUES (4, 4)")
	m.awaitCopy("t", "TABLE t")
	s.AwaitDescribed("MIRROR shop", "incomplete=no")

	// The sink reconnects at once, to the same server and table.
	m.target.query("DELETE FROM t WHERE id = 4; SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity " +
		"WHERE datname = current_database() AND pid <> pg_backend_pid()")
	m.source.query("INSERT INTO t VALUES (5, 5)")
	m.awaitCopy("t", "TABLE t")

	// No write follows.
	verified(s, "")
	m.target.query("TRUNCATE t")
	m.awaitCopy("t", "TABLE t")
}

func TestRestoredMirrorIsMarkedUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE u AS TABLE t; "+
		"ALTER TABLE u ADD PRIMARY KEY (id)")
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(createMirror + "START;"))
	nodes.Equal(t, verified(s, ""), "t 1 0 0 0 u 1 0 0 0")
	m.Nervix("backup", "domain", "d", "--output", "d.tar").Must(t)

	// The copy gets a row that neither the backup nor the source has.
	m.source.query("INSERT INTO t VALUES (2)")
	m.awaitCopy("t", "TABLE t")
	m.Exec("d", "STOP; DROP DOMAIN d")
	m.source.query("DELETE FROM t WHERE id = 2")

	const remedy = "run VERIFY MIRROR shop REPAIR"
	restore := m.Nervix("restore", "domain", "d", "--input", "d.tar", "--resume")
	restore.Must(t)
	nodes.Equal(t, strings.Count(restore.Stdout+restore.Stderr, remedy), 1)
	nodes.Contains(t, s.Do("DESCRIBE EMITTER shop_t").Text, "that the restored backup lacks; "+remedy)
	const marked = "SELECT count(*) AS n FROM nervix.sinks WHERE incomplete FORMAT JSON"
	nodes.Contains(t, s.Do(marked).Data, `"n":2`)

	verified(s, "REPAIR")
	m.target.want("TABLE t", "1")
	nodes.Contains(t, s.Do(marked).Data, `"n":0`)
}

func TestFaultyCopyStopsNoOtherRepair(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TABLE a (id int PRIMARY KEY, list int[]); INSERT INTO a VALUES (1, '{1,2}');
CREATE TABLE b (LIKE a INCLUDING ALL); INSERT INTO b TABLE a`)
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(createMirror + "START;"))
	verified(s, "")
	m.target.query("ALTER TABLE a DROP CONSTRAINT a_pkey; DELETE FROM a; UPDATE b SET list = '[0:1]={1,2}'")
	nodes.Contains(t, verified(s, "REPAIR"), "a 1 1 0 0", "no unique")
	m.target.want("TABLE b", "1|{1,2}")
}

func TestVerifyEveryMarksTheTarget(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	s := m.Serve().DialDomain("d")
	program := m.program(strings.Replace(createMirror, ";", " VERIFY EVERY 1s; START;", 1))
	m.Apply(program)
	s.AwaitDescribed("MIRROR shop", "verified=2")
	nodes.Contains(t, m.Apply(program), "nothing to do")
	m.target.query("DELETE FROM t")
	awaitListed(t, s, "tables", "t", "differ from the source")
	m.target.query("DROP TABLE t")
	nodes.Equal(t, verified(s, "REPAIR"), "t 1 1 0 0")
	m.target.want("TABLE t", "1")

	m.source.query("DROP TABLE t")
	awaitListed(t, s, "tables", "t", "does not exist")
	nodes.Contains(t, verified(s, ""), "does not exist")
	s.Do("STOP")
	nodes.Contains(t, s.Refused("VERIFY MIRROR shop"), "while its domain runs")
}

func TestVerifyEverySkipsTablesThatAreNotDue(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE a (id int PRIMARY KEY)")
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(strings.Replace(createMirror, ";", " VERIFY EVERY 24h; START;", 1)))
	verifiedAt := regexp.MustCompile(`verified=2\S+`)
	awaitVerified := func(tables int) (times []string) {
		nodes.Poll(t, "all tables are verified", func() bool {
			times = verifiedAt.FindAllString(s.Do("DESCRIBE MIRROR shop").Text, -1)
			return len(times) == tables
		})
		return times
	}
	first := awaitVerified(1)[0]
	m.source.query("CREATE TABLE b (id int PRIMARY KEY)")
	nodes.Equal(t, awaitVerified(2)[0], first)
}

func TestMigrationLeavesNoStaleRows(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TABLE t (id int PRIMARY KEY, name text, amount numeric(8,2));
INSERT INTO t VALUES (1, 'a', 1.25), (2, 'b', 2);
CREATE TABLE shared (LIKE t INCLUDING ALL); INSERT INTO shared TABLE t;
CREATE TABLE early (id int PRIMARY KEY, token uuid); INSERT INTO early VALUES (1)`)
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(createMirror + "START;"))
	nodes.Equal(t, verified(s, ""), "early 1 0 0 0 shared 2 0 0 0 t 2 0 0 0")
	m.target.query("INSERT INTO shared VALUES (9)")
	m.source.query(`BEGIN; ALTER TABLE t RENAME id TO key; ALTER TABLE t ALTER amount TYPE numeric(12,4);
DELETE FROM t WHERE key = 1; INSERT INTO t VALUES (3, 'c', 1.2345);
ALTER TABLE shared RENAME name TO title; UPDATE shared SET title = 'x';
ALTER TABLE early ALTER token TYPE text; INSERT INTO early VALUES (2, repeat('A', 32)); COMMIT`)
	m.awaitCopy("t", "TABLE t")
	m.awaitCopy("early", "TABLE early")
	nodes.Eventually(t, "the mark is cleared", func() bool {
		return !strings.Contains(s.Do("DESCRIBE EMITTER shop_t").Text, "incomplete")
	})
	m.awaitCopy("shared", "TABLE shared UNION SELECT 9, NULL, NULL")
	awaitListed(t, s, "tables", "shared", "may keep rows")
}

func TestViewsCompareLikeTheSource(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TYPE urgency AS ENUM ('low', 'medium', 'high');
CREATE TABLE t (id int PRIMARY KEY, n numeric, took interval, level urgency, code char(3));
INSERT INTO t VALUES (1, 9.5, '9 days', 'medium', 'a'), (2, 100, '10 days', 'high', 'ab'), (3, 9.50, '1 mon -2:00', 'low', ''),
  (4, -9.5, '-1 day +3:00', NULL, NULL), (5, -9.51, '1 year 2 mons', NULL, NULL), (6, -10, '240:00', NULL, NULL),
  (7, 0, '0.5 s', NULL, NULL), (8, 1e-50, NULL, NULL, NULL), (9, 1e60, NULL, NULL, NULL), (10, 'NaN', NULL, NULL, NULL),
  (11, '-Infinity', NULL, NULL, NULL), (12, 'Infinity', NULL, NULL, NULL)`)
	queries := []string{
		"SELECT id, rank() OVER (ORDER BY n) AS a, rank() OVER (ORDER BY took) AS b, rank() OVER (ORDER BY level) AS c FROM $t",
		"SELECT id, level >= 'medium' AS a, code = 'a' AS b, n IN ('9.5', '0') AS c, took > '1 week' AS d FROM $t",
		"SELECT min(n) AS a, max(took) AS b, max(level) AS c FROM $t",
		"SELECT n, count(*) AS a FROM $t GROUP BY n",
		"SELECT count(DISTINCT n) AS a, count(DISTINCT took) AS b FROM $t",
		"SELECT id, count(*) OVER (PARTITION BY took) AS a FROM $t",
		"SELECT id FROM $t WHERE n > (SELECT max(n) FROM $t WHERE id < 4) ORDER BY n LIMIT 1",
		"SELECT id, n BETWEEN 9 AND 15.5 AS a, n = 10 AS b, n > id AS c, took > interval '5 days' AS d, n < '1e1' AS e FROM $t",
		"SELECT id, greatest(n, '20') AS a, least(level, 'medium') AS b, nullif(n, '9.5') AS c FROM $t",
		"SELECT id, n::text > '3' AS a, level::text > 'low' AS b FROM $t WHERE id < 4",
		"SELECT max(CASE WHEN id < 4 THEN n END) AS a FROM $t",
		"SELECT count(*) AS a, count(n) AS b FROM (SELECT n FROM $t GROUP BY ROLLUP (n)) AS sets",
		"SELECT n FROM $t WHERE id < 3 EXCEPT SELECT n FROM $t WHERE id = 3",
		"SELECT count(*) AS a FROM (SELECT n FROM $t WHERE id < 3 INTERSECT SELECT n FROM $t WHERE id = 3) AS common",
	}
	s := m.Serve().DialDomain("d")
	program := "CREATE MIRROR shop FROM $SOURCE;"
	for i, query := range queries {
		program += fmt.Sprintf("CREATE VIEW v%d AS %s; CREATE EMITTER e%[1]d FROM v%[1]d TO POSTGRES copy "+
			"INSERT TO TABLE v%[1]d CREATE IF MISSING;", i, strings.ReplaceAll(query, "$t", "shop_t"))
	}
	m.Apply(m.program(program + "START;"))
	for i, query := range queries {
		m.awaitCopy(fmt.Sprint("v", i), strings.ReplaceAll(query, "$t", "t"))
	}
	nodes.Contains(t, s.Refused("CREATE VIEW w AS SELECT id FROM shop_t WHERE level > 'top'"), "no label 'top'")

	for i, query := range []string{
		"SELECT max(x.n) AS a FROM (SELECT {'n': n} AS x FROM shop_t) AS y",
		"SELECT array_agg(DISTINCT n) AS a FROM shop_t",
		"SELECT mode(n) AS a FROM shop_t",
		"SELECT max(n) AS a FROM (SELECT n FROM shop_t UNION ALL SELECT level FROM shop_t) AS y",
		"SELECT n FROM shop_t UNION SELECT id || '' FROM shop_t",
		"SELECT n = 10 AS a FROM (SELECT n FROM shop_t UNION ALL SELECT id || '' FROM shop_t) AS y",
	} {
		nodes.Contains(t, s.Do(fmt.Sprintf("CREATE VIEW warned%d AS %s", i, query)).Text, "compares its text")
	}
	s.Do("CREATE VIEW required AS SELECT DISTINCT coalesce(n, '0') AS a, greatest(n, '0') AS b FROM shop_t")
	nodes.Contains(t, s.Refused("SELECT id FROM shop_t WHERE n > 'abc'"), "is not a number")
	s.Do("CREATE VIEW picked AS SELECT id, n AS renamed FROM shop_t WHERE id < 4")
	s.Do("CREATE VIEW top AS SELECT id + 4700 AS a FROM picked ORDER BY renamed DESC LIMIT 1")
	m.AwaitResponse("d", "SELECT * FROM top", "4702")

	for query, want := range map[string]string{
		"SELECT sum(id) + 4700 AS a FROM picked WHERE renamed < 20":                     "4704",
		"SELECT id + 4700 AS a FROM shop_t WHERE id < 4 ORDER BY n DESC LIMIT 1":        "4702",
		"SELECT sum(id) + 4700 AS a FROM shop_t WHERE level > 'low' AND took < '1 mon'": "4703",
		"SELECT sum(id) + 4700 AS a FROM shop_t GROUP BY n HAVING count(*) = 2":         "4704",
	} {
		nodes.Contains(t, m.Exec("d", query), want)
	}

	// A view does not know where a new label sorts until it is refreshed.
	m.source.query("ALTER TYPE urgency ADD VALUE 'top'")
	m.source.query("UPDATE t SET level = 'top' WHERE id = 4")
	s.AwaitDescribed("VIEW v2", "skipped row")
	nodes.Eventually(t, "the mirror has the label", func() bool {
		return !strings.Contains(fmt.Sprint(s.Try("CREATE VIEW w AS SELECT id FROM shop_t WHERE level > 'top'")), "no label")
	})
	s.Do("REFRESH MATERIALIZED VIEW v2")
	m.awaitCopy("v2", strings.ReplaceAll(queries[2], "$t", "t"))
}

func TestPendingChangeMarksItsTable(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(createMirror + "CREATE VIEW v AS SELECT * FROM shop_t; START;"))
	m.source.query("ALTER TABLE t ADD n int")
	s.AwaitDescribed("TABLE shop_t", "a change of its source is pending")
	nodes.Equal(t, strings.Contains(s.Do("DESCRIBE TABLE shop_a").Text, "is pending"), false)
	s.Do("ALTER MIRROR shop REFRESH")
	nodes.Poll(t, "both tables are complete", func() bool {
		return strings.Count(s.Do("DESCRIBE MIRROR shop").Text, "incomplete=no") == 2
	})
}

func TestVerifyUnderRowSecurity(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	m.target.query("CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE t ENABLE ROW LEVEL SECURITY;" +
		"CREATE POLICY p ON t USING (true)")
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(createMirror + "START;"))
	nodes.Equal(t, verified(s, ""), "t 1 0 0 0")
	m.target.query("ALTER POLICY p ON t USING (id > 0)")
	nodes.Contains(t, verified(s, "REPAIR"), "t row security may hide rows")
}

func TestVerifyOutlastsTheTimeoutsOfItsClient(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE t (id int PRIMARY KEY)")
	config := m.Serve().Config()
	m.Apply(m.program(createMirror + "START;"))
	m.awaitCopy("t", "TABLE t")
	m.target.query("DROP TABLE t; CREATE VIEW t AS SELECT 1 AS id FROM (SELECT pg_sleep(15)::text AS x) s WHERE x <> ''")
	config.RequestTimeout, config.CallTimeout = 12*time.Second, 12*time.Second
	out, err := m.Node.DialWith(t, config).Execute(t.Context(), client.Command{Text: "VERIFY MIRROR shop", Domain: "d"})
	nodes.NoError(t, err)
	nodes.Contains(t, out.Text, "surplus")
}

func TestVerifyStopsWithoutItsClient(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, "CREATE TABLE t (id int PRIMARY KEY)") // without writes, nothing else reads the copy
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(createMirror + "START;"))
	m.awaitCopy("t", "TABLE t")
	m.target.query("DROP TABLE t; CREATE VIEW t AS SELECT 1 AS id FROM pg_sleep(600)")

	const blocked = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"
	var running sync.WaitGroup
	defer running.Wait()
	defer s.Close()
	running.Go(func() { _, _ = s.Execute(t.Context(), client.Command{Text: "VERIFY MIRROR shop", Domain: "d"}) })
	m.target.await(blocked, "1")
	_ = s.Close()
	m.target.await(blocked, "0")
}

// A refresh inspects the targets of all tables that it resets, and must not wait for each one that fails.
func TestFailingTargetsDoNotDelayAMigration(t *testing.T) {
	t.Parallel()
	forEach := func(tables, statement string) (script string) {
		for table := range strings.FieldsSeq(tables) {
			script += strings.ReplaceAll(statement, "@", table) + ";"
		}
		return script
	}
	const failing, all = "a b c", "a b c healthy"
	m := newMirrored(t, forEach(all, "CREATE TABLE @ (id int PRIMARY KEY); INSERT INTO @ VALUES (1)"))
	m.target.query(forEach(failing, "CREATE TABLE @ (id int)"))
	s := m.Serve().DialDomain("d")
	m.Apply(m.program(createMirror + "START;"))
	m.awaitCopy("healthy", "TABLE healthy")
	s.AwaitDescribed("EMITTER shop_c", "ERROR")

	m.source.query(forEach(all, "ALTER TABLE @ ALTER id TYPE text; INSERT INTO @ VALUES ('two')"))
	m.awaitCopy("healthy", "TABLE healthy")
}

// Waiting for each of these tables would take longer than the test waits.
func TestStalledTargetDelaysAMigrationOnce(t *testing.T) {
	soak.Only(t, "it waits for several timeouts")
	t.Parallel()
	const tables = 25
	forEach := func(statement string) (script string) {
		for i := range tables {
			script += strings.ReplaceAll(statement, "@", fmt.Sprint("t", i)) + ";"
		}
		return script
	}
	const retype, addColumn = "ALTER TABLE @ ALTER id TYPE text; INSERT INTO @ VALUES ('two')", "ALTER TABLE @ ADD n int DEFAULT 5"
	for name, c := range map[string]struct{ lock, migration string }{
		"hanging":            {"", retype},
		"locked":             {"ACCESS EXCLUSIVE", retype},
		"writes blocked":     {"SHARE", retype},
		"hanging new column": {"", addColumn},
		"locked new column":  {"ACCESS EXCLUSIVE", addColumn},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMirrored(t, forEach("CREATE TABLE @ (id int PRIMARY KEY); INSERT INTO @ VALUES (1)")+
				"CREATE TABLE other (id int PRIMARY KEY)")
			if c.lock == "" {
				server := m.target.Another(t)
				m.target = &database{Server: server, t: t, schema: "public", url: server.URL, psqlURL: server.URL}
			}
			s := m.Serve().DialDomain("d")
			m.Apply(m.program(createMirror + "START;"))
			awaitCopies := func() {
				m.target.await("SELECT count(*) FROM pg_tables WHERE schemaname = current_schema() AND tablename ~ '^t[0-9]+$'",
					fmt.Sprint(tables))
				allRows := forEach("SELECT * FROM @ ORDER BY id::text")
				m.target.await(allRows, m.source.query(allRows))
			}
			awaitCopies()
			hasOwnValue := c.migration == addColumn && c.lock != ""
			if hasOwnValue {
				m.target.query(forEach("ALTER TABLE @ ADD n int") + "UPDATE t9 SET n = 7")
			}

			var resume func()
			if c.lock == "" {
				resume = m.target.Freeze(t) // only new connections hang, so the emitters report no error
			} else {
				resume = m.target.hold(forEach("LOCK TABLE @ IN " + c.lock + " MODE"))
			}
			if c.lock == "SHARE" { // the inspection waits for these rows
				m.source.query(forEach("INSERT INTO @ VALUES (4711)"))
				m.AwaitResponse("d", "SELECT * FROM shop_t0", "4711")
			}
			m.source.query("BEGIN;" + forEach(c.migration) + strings.ReplaceAll(retype, "@", "other") + "; COMMIT")
			m.AwaitResponse("d", "SELECT * FROM shop_other", "two")
			resume()

			if hasOwnValue { // the value that could not be read is still there
				s.AwaitDescribed("MIRROR shop", "its copy has values")
				m.target.want("TABLE t9", "1|7")
				m.target.query("UPDATE t9 SET n = NULL")
			}
			awaitCopies()
			m.awaitCopy("other", "TABLE other")
		})
	}
}
