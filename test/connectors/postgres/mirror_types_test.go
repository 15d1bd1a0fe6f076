// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMirrorIncludingTypes(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TABLE typed (id int PRIMARY KEY, small smallint, cost numeric, wait interval, at time,
  created timestamp, doc jsonb, code char(3), note varchar(5), sizes int[], costs numeric[]);
INSERT INTO typed VALUES (1, 2, 1.50, '1 mon -2 days', '10:00', '2026-03-01 23:30', '{"a": 1.0}', 'a', 'x', '{1}', '{1.0}');
CREATE TABLE by_number (id numeric PRIMARY KEY); INSERT INTO by_number VALUES ('NaN'), (1e50)`)
	s := m.Serve().DialDomain("d")
	program := func(mirror string) string {
		return strings.Replace(m.program(mirror+"START;"), "CREATE DOMAIN d;", "CREATE DOMAIN d DIALECT postgres;", 1)
	}
	awaitCopies := func() {
		t.Helper()
		m.awaitCopy("typed", "TABLE typed")
		m.awaitCopy("by_number", "TABLE by_number")
	}

	// An existing mirror gains the clause, and keeps its copy.
	m.Apply(program(createMirror))
	awaitCopies()
	const copyID = "SELECT 'typed'::regclass::oid"
	before := m.target.query(copyID)
	m.Apply(program(strings.Replace(createMirror, "FROM", "INCLUDING TYPES FROM", 1)))
	m.AwaitResponse("d", "SELECT (doc -> 'a')::int + cost * small + extract(day FROM wait) + 40 FROM shop_typed", "42")
	nodes.Equal(t, m.target.query(copyID), before)

	m.target.query("UPDATE typed SET cost = 7")
	nodes.Contains(t, m.Exec("d", "VERIFY MIRROR shop REPAIR"), "typed")
	awaitCopies()
	nodes.Eventually(t, "no table is marked", func() bool { return len(markedTables(s)) == 0 })

	// Values that the columns cannot hold mark the table, and reach the target.
	m.source.query("INSERT INTO typed (id, cost) VALUES (2, 1 / 3.0)")
	awaitCopies()
	nodes.Eventually(t, "the table is marked", func() bool { return slices.Contains(markedTables(s), "typed") })
	m.source.query(`INSERT INTO typed (id, cost, wait, at, created) VALUES (3, 'NaN', '9000000 hours', '24:00', 'infinity'),
  (4, 1e30, NULL, NULL, '0044-03-15 BC')`)
	awaitCopies()

	// A longer text keeps the views. Another type waits for the user.
	s.Do("CREATE VIEW total AS SELECT sum(small) AS n FROM shop_typed")
	m.source.query("ALTER TABLE typed ALTER note TYPE varchar(20); UPDATE typed SET note = 'more than five', small = 11")
	awaitCopies()
	m.AwaitResponse("d", "SELECT n FROM total", "44")
	m.source.query("ALTER TABLE typed ALTER small TYPE int, ALTER doc TYPE json; UPDATE typed SET small = 100000")
	awaitListed(t, s, "pending", "typed", "from smallint to integer")
	s.Do("ALTER MIRROR shop REFRESH")
	awaitCopies()
	m.AwaitResponse("d", "SELECT n FROM total", "400000")
}

func TestMirrorOfDistantTimestampKeys(t *testing.T) {
	t.Parallel()
	m := newMirrored(t, `CREATE TABLE history (id int, ends timestamp, note text, seen timestamp, PRIMARY KEY (id, ends));
INSERT INTO history VALUES (1, '2026-01-01', 'a'), (1, '9999-12-31', 'b');
CREATE TABLE recent (at timestamptz PRIMARY KEY); INSERT INTO recent VALUES ('2026-01-01')`)
	s := m.Serve().DialDomain("d")
	mirror := strings.Replace(createMirror, "FROM", "INCLUDING TYPES FROM", 1)
	m.Apply(strings.Replace(m.program(mirror+"START;"), "CREATE DOMAIN d;", "CREATE DOMAIN d DIALECT postgres;", 1))
	m.awaitCopy("history", "TABLE history")
	m.source.query("UPDATE history SET ends = 'infinity' WHERE note = 'b'; DELETE FROM history WHERE note = 'a'")
	m.awaitCopy("history", "TABLE history")

	// A value that the table holds reaches the target too.
	m.source.query("UPDATE history SET seen = '0001-01-01'")
	m.awaitCopy("history", "TABLE history")

	// So does a distant key in a table that had none at first.
	m.awaitCopy("recent", "TABLE recent")
	const recent = "SELECT * FROM recent ORDER BY at"
	m.source.query(`INSERT INTO recent VALUES ('9999-12-31 23:59:59.999999+00'), ('infinity'), ('-infinity'),
  ('0001-01-01 00:00+00'), ('2026-01-02')`)
	m.awaitCopy("recent", recent)
	m.source.query("DELETE FROM recent WHERE at = '-infinity'; UPDATE recent SET at = '5000-01-01' WHERE at < '0002-01-01'")
	m.awaitCopy("recent", recent)

	// The keys stay timestamps.
	nodes.Contains(t, s.Do("ALTER MIRROR shop REFRESH").Text, "nothing changed")
	m.AwaitResponse("d", `SELECT count(*) + 40 FROM shop_recent, shop_history
  WHERE at - interval '1 day' > '9000-01-01' AND NOT isfinite(ends)`, "42")

	// A repair inserts and deletes such keys.
	m.target.query("DELETE FROM recent WHERE at > '2026-01-01'; INSERT INTO recent VALUES ('-infinity'), ('3000-01-01')")
	nodes.Contains(t, verified(s, "REPAIR"), "recent 5 4 2 0")
	nodes.Equal(t, m.target.query(recent), m.source.query(recent))
	nodes.Eventually(t, "no table is marked", func() bool { return len(markedTables(s)) == 0 })
}
