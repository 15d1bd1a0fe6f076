// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// onPairs runs a test for some pairs of a source and a target, and in a soak for all.
func onPairs(t *testing.T, usual string, test func(m *mirror, from, to string)) {
	for _, from := range sources {
		for _, to := range append([]string{"clickhouse", "iceberg"}, sources...) {
			if name := from + "," + to; soak.On() || strings.Contains(usual, name) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					test(newMirror(t, from, to), from, to)
				})
			}
		}
	}
}

func (m *mirror) hasExistingRows(table string) bool {
	return strings.Contains(m.node.Do("DESCRIBE EMITTER m_"+table).Text, "had rows before")
}

func TestExistingRowsMarkTheCopy(t *testing.T) {
	const usual = "postgres,postgres mariadb,mariadb mariadb,clickhouse mariadb,iceberg"
	onPairs(t, usual, func(m *mirror, _, _ string) {
		m.tables = []string{"a", "b"}
		m.exec("CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2)")
		m.node.Do(m.definition(), "START;")
		m.awaitCopies()

		// The rows that a mirror has written do not count after a reset.
		m.node.Do("RESET INGESTOR m")
		m.exec("INSERT INTO a VALUES (3)")
		m.awaitCopies()
		nodes.Equal(m.t, m.hasExistingRows("a"), false)

		m.node.Do("DROP MIRROR m")
		m.exec("DELETE FROM a WHERE id = 1; INSERT INTO b VALUES (1)")
		m.node.Do(m.definition())
		m.node.AwaitDescribed("MIRROR m", "had rows before")
		nodes.Poll(m.t, "b is copied", func() bool { return m.compare("b") == nil })
		nodes.Equal(m.t, m.hasExistingRows("b"), false)

		m.target.drop("a")
		m.node.Do("RESET INGESTOR m_a")
		m.awaitCopies()
		nodes.Equal(m.t, m.hasExistingRows("a"), false)
	})
}

func TestMirrorDoesNotReadItsTarget(t *testing.T) {
	for _, kind := range sources {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, kind, kind)
			words := strings.Fields(m.source.clause)
			alias := strings.NewReplacer("CLIENT "+words[1], "CLIENT other", "127.0.0.1", "localhost").Replace(m.source.clients)
			m.target.clause = words[0] + " other"
			m.node.Do(alias)
			nodes.Contains(t, m.node.Refused(m.definition()), "the tables that it reads")
			m.exec("CREATE TABLE a (id int PRIMARY KEY)")
			nodes.Contains(t, m.node.Refused(m.definition()), "the tables that it reads")
			if kind != "postgres" {
				return
			}

			// Another schema can be the target, although the publication includes it.
			m.exec("CREATE SCHEMA copies")
			m.node.Do("DROP CLIENT other")
			m.node.Do(strings.Replace(alias, "?", "?options=-csearch_path%3Dcopies&", 1), m.definition(), "START;")
			m.node.AwaitDescribed("MIRROR m", "to which the mirror writes")
			nodes.Contains(t, m.node.Refused("BEGIN; DROP CLIENT other;"+alias+"COMMIT;"), "the tables that it reads")
		})
	}
}

// CREATE MIRROR cannot see that the target is the source, so the sink must.
func TestSourceThatIsUnreachableAsATarget(t *testing.T) {
	for _, kind := range sources {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, kind, kind)
			words, server := strings.Fields(m.source.clause), m.source.server.Addr
			proxy := nodes.StartTCPProxy(t, "", nil)
			m.node.Do(strings.NewReplacer("CLIENT "+words[1], "CLIENT other", server, proxy.Addr).Replace(m.source.clients))
			m.target.clause = words[0] + " other"
			m.exec("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1)")
			m.node.Do(m.definition(), "START;")
			m.node.AwaitDescribed("EMITTER m_a", "ERROR")
			proxy.Route(server)
			m.node.AwaitDescribed("MIRROR m", "the tables that it reads")
		})
	}
}

func TestMySQLSinkReadsItsSettingsBack(t *testing.T) {
	for setting, edit := range map[string][2]string{
		"time_zone": {"+00:00", "+02:00"}, "sql_mode": {"STRICT_ALL_TABLES", "ANSI,ANSI,ANSI,,,"},
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, "mariadb", "mariadb")
			name, server := strings.Fields(m.target.clause)[1], m.target.server.Addr
			proxy := nodes.StartTCPProxy(t, server, func(data []byte, _ bool) []byte {
				return bytes.ReplaceAll(data, []byte(edit[0]), []byte(edit[1]))
			})
			m.node.Do("DROP CLIENT "+name+";", strings.Replace(m.target.clients, server, proxy.Addr, 1))
			m.exec("CREATE TABLE a (id int PRIMARY KEY)")
			m.node.Do(m.definition(), "START;")
			m.node.AwaitDescribed("EMITTER m_a", "the session has "+setting)
		})
	}
}

func TestNULBecomesNullInPostgres(t *testing.T) {
	m := newMirror(t, "mariadb", "postgres")
	m.exec(`CREATE TABLE a (id int PRIMARY KEY, n int, note text);
		INSERT INTO a SELECT seq, 0, elt(seq % 3, 'x', 'x\0y') FROM seq_1_to_3000`)
	m.node.Do(m.definition(), "START;")
	m.node.AwaitDescribed("EMITTER m_a", "1000 nulled values")
	m.exec(`UPDATE a SET n = 1, note = '\0' WHERE id = 1; DELETE FROM a WHERE id = 2`)
	nodes.Contains(t, m.node.AwaitDescribed("EMITTER m_a", "1001 nulled values"), "contains NUL")
	read := m.source.read
	m.source.read = func(string) ([]map[string]any, error) {
		return read("(SELECT id, n, if(note = 'x', note, NULL) AS note FROM a) AS expected")
	}
	m.tables = []string{"a"}
	m.awaitCopies()
}

// A column that the user has defined differently stays as it is, and an altered one keeps its default.
func TestOnlyFormerTypesAreAltered(t *testing.T) {
	for _, kind := range sources {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, kind, kind)
			m.exec("CREATE TABLE a (id int PRIMARY KEY, same varchar(2), own varchar(2)); INSERT INTO a VALUES (1, 'a', 'b')")
			m.target.exec("CREATE TABLE a (id int PRIMARY KEY, same varchar(2) NOT NULL DEFAULT 'd', own varchar(3))")
			m.node.Do(m.definition(), "START;")
			m.tables = []string{"a"}
			m.awaitCopies()
			m.exec(inDialect(kind, "ALTER TABLE a MODIFY same varchar(9), MODIFY own varchar(9); UPDATE a SET same = 'longer'"))
			m.awaitCopies()
			m.exec("UPDATE a SET own = 'longer'")
			m.node.AwaitDescribed("MIRROR m", "too long")
			m.target.exec("INSERT INTO a (id) VALUES (2)")
			nodes.Contains(t, fmt.Sprint(m.target.read("a")), "same:d", "own:b")
		})
	}
}

func TestRefreshKeepsAKeyOfTheYear9999(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "postgres", "postgres")
	m.tables = []string{"a"}
	m.exec("CREATE TABLE a (until timestamptz PRIMARY KEY); INSERT INTO a VALUES ('2020-01-01')")
	m.node.Do(m.definition(), "START;")
	m.awaitCopies()
	m.exec("INSERT INTO a VALUES ('9999-12-31'), ('infinity')")
	m.awaitCopies()
	m.node.AwaitDescribed("MIRROR m", "incomplete=no")

	m.exec("DELETE FROM a WHERE until > '3000-01-01'")
	nodes.Equal(t, strings.Contains(m.node.Do("ALTER MIRROR m REFRESH").Text, "is reset"), false)
	m.awaitCopies()
}

// Only MySQL holds a zero date, and only PostgreSQL infinity. Another target gets the rest of the row.
func TestTimesOfOnlyOneSystem(t *testing.T) {
	onPairs(t, "mariadb,mariadb mariadb,postgres postgres,mariadb", func(m *mirror, from, to string) {
		value, holds := "0000-00-00 00:00:00", to == "mysql" || to == "mariadb"
		if from == "postgres" {
			value, holds = "infinity", to == from
			m.exec("CREATE TABLE a (id int PRIMARY KEY, until timestamptz)")
		} else {
			m.exec("SET sql_mode = ''; CREATE TABLE a (id int PRIMARY KEY, until datetime)")
		}
		m.exec("INSERT INTO a VALUES (1, '" + value + "'), (2, '9999-12-30 12:00:00')")
		m.node.Do(m.definition(), "START;")
		nodes.Poll(m.t, "the copy has the year 9999", func() bool {
			return strings.Contains(fmt.Sprint(m.target.read("a")), "9999-12-30")
		})
		want := counts{Rows: 2}
		if !holds {
			want.Different = 1
		}
		nodes.Equal(m.t, m.verify("")["a"], want)
		nodes.Equal(m.t, strings.Contains(fmt.Sprint(m.target.read("a")), value), holds)
	})
}

// inTarget qualifies the name of a copy for m.target.exec.
func (m *mirror) inTarget(table string) string {
	if m.to != "clickhouse" {
		return table
	}
	return strings.Fields(m.target.clause)[1] + "." + table
}

func TestUsersKeepTheirColumnsAndIndexes(t *testing.T) {
	onPairs(t, "mariadb,postgres mariadb,mariadb mariadb,clickhouse", func(m *mirror, from, to string) {
		if to == "iceberg" {
			m.t.Skip("Iceberg has no indexes")
		}
		m.tables = []string{"a", "b"}
		for _, table := range m.tables {
			m.exec("CREATE TABLE " + table + " (id int PRIMARY KEY, n int); INSERT INTO " + table + " VALUES (1, 1)")
		}
		m.node.Do(m.definition(), "START;")
		m.awaitCopies()
		a, b := m.inTarget("a"), m.inTarget("b")
		createIndex, useIndex := "CREATE INDEX by_n ON a (n)", "ALTER TABLE "+a+" DROP INDEX by_n"
		columnType, update := "int DEFAULT 0", "UPDATE b SET note = 7"
		switch to {
		case "mariadb":
			m.target.exec("ALTER TABLE a MODIFY n int CHECK (n > 0) PARTITION BY KEY (id) PARTITIONS 2")
			useIndex += ", DROP CONSTRAINT CONSTRAINT_1 REMOVE PARTITIONING"
		case "postgres":
			useIndex = "CLUSTER a USING by_n"
		case "clickhouse":
			createIndex = "ALTER TABLE " + a + " ADD INDEX by_n n TYPE minmax"
			columnType, update = "Nullable(Int64)", "INSERT INTO "+b+" SELECT * REPLACE (7 AS note) FROM "+b
		}
		m.target.exec(createIndex)
		m.target.exec("ALTER TABLE " + b + " ADD COLUMN note " + columnType)
		m.target.exec(update)

		m.exec(inDialect(from, "ALTER TABLE a MODIFY id varchar(9); INSERT INTO a VALUES ('x', 2);"+
			"ALTER TABLE b ADD note int DEFAULT 8"))
		m.node.AwaitDescribed("MIRROR m", "has values in the new column")
		nodes.Contains(m.t, fmt.Sprint(m.target.read("b")), "note:7")
		m.target.exec("ALTER TABLE " + b + " DROP COLUMN note")
		m.awaitCopies()
		m.target.exec(useIndex) // it fails unless the new copy has the index
	})
}

func TestTruncatedTargetIsRepaired(t *testing.T) {
	onPairs(t, "mariadb,mysql mariadb,clickhouse", func(m *mirror, _, to string) {
		if to == "iceberg" {
			m.t.Skip("Iceberg has no TRUNCATE")
		}
		m.tables = []string{"a"}
		m.exec("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
		m.node.Do(m.definition(), "START;")
		m.awaitCopies()

		// After the first repair, the mirror has certainly seen the table. Then no connection ends.
		m.node.Node.Kill()
		m.target.exec("TRUNCATE " + m.inTarget("a"))
		m.node.Restart()
		m.awaitCopies()
		m.verify("")
		m.target.exec("TRUNCATE " + m.inTarget("a"))
		m.exec("INSERT INTO a VALUES (2)")
		m.awaitCopies()
	})
}

// The leader deletes the rows with the old key only if it could compare the copy, for which it must await a commit.
func TestNewKeyUnderRareCommits(t *testing.T) {
	soak.Only(t, "takes over a minute")
	t.Parallel()
	m := newMirror(t, "mariadb", "iceberg")
	m.target.clause = strings.Replace(m.target.clause, "500ms", "35s", 1)
	m.tables = []string{"a"}
	m.exec("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1), (2)")
	m.node.Do(m.definition(), "START;")
	m.awaitCopies()
	m.exec("INSERT INTO a VALUES (3); ALTER TABLE a MODIFY id varchar(9)")
	m.awaitCopies()
}
