// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

type counts struct{ Rows, Missing, Surplus, Different int }

// verify runs VERIFY MIRROR, and returns the counts by table.
func (m *mirror) verify(clause string) map[string]counts {
	var report struct {
		Tables []struct {
			Table string
			counts
		}
	}
	nodes.NoError(m.t, json.Unmarshal([]byte(m.node.Do("VERIFY MIRROR m "+clause+" FORMAT JSON").Data), &report))
	byTable := map[string]counts{}
	for _, t := range report.Tables {
		byTable[t.Table] = t.counts
	}
	return byTable
}

// ownCounts compares a table by its column id, through clients that are not ours.
func (m *mirror) ownCounts(table string) (c counts) {
	copied := map[string]string{}
	for _, row := range nodes.Must(m.target.read(table)) {
		copied[fmt.Sprint(row["id"])] = rowText(row)
	}
	for _, row := range nodes.Must(m.source.read(table)) {
		c.Rows++
		switch text, found := copied[fmt.Sprint(row["id"])]; {
		case !found:
			c.Missing++
		case text != rowText(row):
			c.Different++
		}
	}
	c.Surplus = len(copied) - (c.Rows - c.Missing)
	return c
}

// expectVerified checks VERIFY MIRROR against ownCounts. It tries again if the mirror has repaired its
// target meanwhile, as it does after a restart.
func (m *mirror) expectVerified() {
	outage.RLock()
	defer outage.RUnlock()
	own := func() map[string]counts {
		all := map[string]counts{}
		for _, table := range m.tables {
			all[table] = m.ownCounts(table)
		}
		for _, table := range m.keyless {
			all[table] = counts{Rows: len(nodes.Must(m.source.read(table)))}
		}
		return all
	}
	for {
		want := own()
		got := m.verify("")
		maps.DeleteFunc(got, func(table string, _ counts) bool {
			_, known := want[table]
			return !known
		})
		if maps.Equal(got, want) {
			return
		}
		if maps.Equal(want, own()) {
			m.t.Fatalf("VERIFY counts %+v, want %+v", got, want)
		}
	}
}

// expectRepaired checks that all copies are equal as soon as REPAIR returns.
func (m *mirror) expectRepaired() {
	func() {
		outage.RLock()
		defer outage.RUnlock()
		m.verify("REPAIR")
	}()
	for _, table := range m.tables {
		nodes.NoError(m.t, m.compare(table))
	}
}

// tamper deletes, changes and adds rows of a copy.
func (m *mirror) tamper(table string) {
	outage.RLock()
	defer outage.RUnlock()
	switch m.to {
	case "iceberg":
		servers.S3(m.t).OverwriteIcebergTable(m.t, m.target.warehouse, "shop."+table,
			"SELECT * REPLACE (if(id % 5 = 0, -1, n) AS n) FROM old_rows WHERE id % 7 <> 0 "+
				"UNION ALL BY NAME (SELECT * REPLACE (1000000 AS id) FROM old_rows LIMIT 1)")
		return
	case "clickhouse": // a row replaces an earlier one of the same version
		table = m.inTarget(table)
		m.target.exec("INSERT INTO " + table + " (id, n, _version, _deleted) SELECT id, -1, _version, id % 7 = 0 FROM " +
			table + " FINAL WHERE id % 7 = 0 OR id % 5 = 0")
	default:
		m.target.exec("DELETE FROM " + table + " WHERE id % 7 = 0; UPDATE " + table + " SET n = -1 WHERE id % 5 = 0")
	}
	m.target.exec("INSERT INTO " + table + " (id) VALUES (1000000), (1000001)")
}

// damageCopies changes the target, as a person or a restore does, or changes the source without its log.
func (m *mirror) damageCopies() {
	m.awaitCopies()
	table := m.tables[m.random.IntN(len(m.tables))]
	switch choice := m.random.IntN(3); {
	case choice == 0 && m.from != "postgres":
		m.t.Log("write to ", table, " without the log")
		m.writeUnlogged(table)
	case choice == 1:
		m.t.Log("restore the copy of ", table, " while the node is down")
		m.node.Node.Kill()
		m.tamper(table)
		m.node.Restart()
	default:
		m.t.Log("tamper with the copy of ", table)
		m.tamper(table)
	}
	m.expectVerified()
	m.expectRepaired()
}

func (m *mirror) writeUnlogged(table string) {
	m.exec(fmt.Sprintf("SET sql_log_bin = 0; DELETE FROM %s WHERE id %% 11 = 0; UPDATE %[1]s SET n = -2 WHERE id %% 3 = 0;"+
		"%s; SET sql_log_bin = 1", table, m.insert(table, 3)))
}

// alterColumn renames a column, and widens another.
func (m *mirror) alterColumn() {
	m.awaitCopies()
	script := "ALTER TABLE a RENAME COLUMN spare TO renamed"
	script += inDialect(m.from, "; ALTER TABLE b MODIFY amount decimal(14,4); UPDATE b SET amount = amount + 0.0001")
	m.t.Log(script)
	m.exec(script)
	m.write()
	m.awaitCopies()
}

func TestVerifyWhileChangesFlow(t *testing.T) {
	onPairs(t, "postgres,postgres mariadb,iceberg", func(m *mirror, from, _ string) {
		m.random, m.tables = rand.New(rand.NewPCG(0, 0)), []string{"a"}
		m.exec("CREATE TABLE a " + columns + ";" + m.insert("a", 200))
		m.node.Do(m.definition(), "START;")
		m.awaitCopies()

		// Rows alternate between two values, so they often look unchanged to separate reads.
		ctx, stop := context.WithCancel(m.t.Context())
		var writer sync.WaitGroup
		m.t.Cleanup(writer.Wait)
		writer.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				m.exec("UPDATE a SET n = 1 - n WHERE id % 2 = 0;" + m.insert("a", 1))
			}
		})
		got := m.verify("")["a"]
		stop()
		writer.Wait()
		nodes.Equal(m.t, got, counts{Rows: max(got.Rows, 200)})

		m.awaitCopies()
		if from == "postgres" {
			m.tamper("a")
		} else {
			m.writeUnlogged("a")
		}
		m.expectVerified()
		nodes.Contains(m.t, m.node.Do("DESCRIBE MIRROR m").Text, "incomplete=yes")
		m.expectRepaired()
		nodes.Contains(m.t, m.node.Do("DESCRIBE MIRROR m").Text, "incomplete=no")
	})
}

func TestVerifyReadsSeveralPages(t *testing.T) {
	onPairs(t, "mariadb,postgres mariadb,clickhouse", func(m *mirror, _, _ string) {
		const rows = 317 * 317 // a page has 100,000
		m.exec(`CREATE TABLE a (name varchar(9), id int, PRIMARY KEY (name, id)); INSERT INTO a
			WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 317)
			SELECT concat('é', x.n), y.n FROM s x, s y`)
		m.node.Do(m.definition(), "START;")
		nodes.Equal(m.t, m.verify("")["a"], counts{Rows: rows})
	})
}

func TestInsensitiveKeyKeepsItsCollation(t *testing.T) {
	m := newMirror(t, "mariadb", "mariadb")
	m.tables = []string{"a"}
	m.exec("CREATE TABLE a (code varchar(3) COLLATE latin1_swedish_ci PRIMARY KEY); INSERT INTO a VALUES ('DÉ'), ('x')")
	m.exec("INSERT INTO a VALUES ('y')")
	m.node.Do(m.definition(), "START;")
	m.awaitCopies()
	nodes.Equal(t, len(nodes.Must(m.target.read("a WHERE code = 'dé'"))), 1)
	nodes.Contains(t, m.node.Do("CREATE VIEW v AS SELECT code FROM m_a WHERE code = 'x'").Text, "collation")

	// A delete spares another spelling of its key.
	m.target.exec("UPDATE a SET code = 'Y' WHERE code = 'y'")
	m.exec("DELETE FROM a WHERE code = 'y'; INSERT INTO a VALUES ('z')")
	targetHas := func(code string) bool { return len(nodes.Must(m.target.read("a WHERE code = '"+code+"'"))) == 1 }
	nodes.Poll(t, "the insert is copied", func() bool { return targetHas("z") })
	nodes.Equal(t, targetHas("Y"), true)
	m.target.exec("DELETE FROM a WHERE code = 'Y'")

	// A snapshot sends the new spellings before it deletes the old ones.
	m.exec("SET sql_log_bin = 0; UPDATE a SET code = concat(lower(code), ' '); SET sql_log_bin = 1; ALTER TABLE a ADD n int")
	m.awaitCopies()
}

func TestVerifyAppliesEqualityDeletes(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "mariadb", "iceberg")
	m.tables = []string{"a"}
	m.exec("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 0), (2, 0), (3, 0)")
	m.node.Do(m.definition(), "START;")
	m.awaitCopies()
	servers.S3(t).SetIcebergProperty(t, m.target.warehouse, "shop.a", "nervix.deletes=equality")
	m.exec("BEGIN; DELETE FROM a WHERE id = 1; UPDATE a SET n = 1 WHERE id = 2; COMMIT")
	nodes.Poll(t, "pyiceberg rejects the table", func() bool { return strings.Contains(fmt.Sprint(m.compare("a")), "equality") })
	nodes.Equal(t, m.verify("")["a"], counts{Rows: 2})
}

func TestQueriesSortLikeMySQL(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "mariadb", "mariadb")
	m.tables = []string{"a"}
	m.exec("CREATE TABLE a (id int PRIMARY KEY, e enum('z','it''s'), took time, n decimal(60));" +
		"INSERT INTO a VALUES (4701, 'z', '838:00', 10), (4702, 'it''s', '99:00', 9), (4703, NULL, '-01:30', 20)")
	m.node.Do(m.definition(), "START;")
	m.awaitCopies()
	for clause, want := range map[string]string{
		"ORDER BY e LIMIT 1": "4701", "WHERE e < 'z'": "4702", "ORDER BY took DESC LIMIT 1": "4701", "WHERE took < '-1:00'": "4703",
		"ORDER BY n LIMIT 1": "4702",
	} {
		nodes.Contains(t, fmt.Sprint(m.node.Do("SELECT id FROM m_a "+clause)), want)
	}
}
