// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// fixture is a node with the client c, whose connector follows file.
type fixture struct {
	*pgclient.Conn
	t    *testing.T
	node *nodes.Node
	file string
}

// build compiles the connector in a directory, and returns the path of its program.
func build(t testing.TB, dir string) string {
	program := filepath.Join(t.TempDir(), filepath.Base(dir))
	out, err := exec.Command("go", "build", "-C", dir, "-o", program, ".").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// install returns a new directory in which a program is the connector of some kinds.
func install(t testing.TB, program string, kinds ...string) (dir string) {
	dir = t.TempDir()
	for _, kind := range kinds {
		installed := filepath.Join(dir, kind)
		nodes.NoError(t, os.Link(program, installed))
		nodes.WriteFile(t, installed+".json", nodes.Must(exec.Command(installed, "--descriptor").Output()))
	}
	return dir
}

func start(t *testing.T, program, kind string) *fixture {
	f := &fixture{t: t, file: filepath.Join(t.TempDir(), "journal")}
	nodes.WriteFile(t, f.file, nil)
	f.node = nodes.Start(t, nodes.Options{Flags: []string{"--connectors", install(t, program, kind)}})
	f.Conn = pgclient.CreateDatabase(t, f.node, "shop")
	f.Run("CREATE CLIENT c TYPE PLUGIN '" + kind + "'")
	return f
}

func (f *fixture) createTable(name, columns string) {
	f.Run(fmt.Sprintf("CREATE TABLE %s (%s) FROM PLUGIN c OPTIONS {'file' = '%s'} DECODE JSON", name, columns, f.file))
}

// warnsOfRepeats runs a statement, and reports whether it warns that rows can count twice.
func (f *fixture) warnsOfRepeats(sql string) (warns bool) {
	config := nodes.Must(pgx.ParseConfig(pgclient.URL(f.node, "shop")))
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		warns = warns || strings.Contains(n.Message, "can count a row twice")
	}
	conn := nodes.Must(pgx.ConnectConfig(f.t.Context(), config))
	defer conn.Close(f.t.Context())
	_, err := conn.PgConn().Exec(f.t.Context(), sql).ReadAll()
	nodes.NoError(f.t, err)
	return warns
}

func (f *fixture) write(lines ...string) {
	nodes.AppendFile(f.t, f.file, strings.Join(lines, "\n")+"\n")
}

func (f *fixture) await(sql, want string) {
	f.t.Helper()
	nodes.Eventually(f.t, sql+" gives "+want, func() bool {
		got, _ := f.Try(sql)
		return got == want
	})
}

func (f *fixture) crash() {
	f.node.Kill()
	f.node = f.node.Restart()
	f.Conn = pgclient.Connect(f.t, pgclient.URL(f.node, "shop"))
}

func TestReader(t *testing.T) {
	program := build(t, "testdata/journal")
	for _, kind := range []string{"log", "varying"} {
		t.Run("changes/"+kind, func(t *testing.T) { appliesChanges(t, start(t, program, kind)) })
	}
	for kind, arrowType := range map[string]string{"log": "struct", "varying": "utf8"} {
		t.Run("nested/"+kind, func(t *testing.T) { sendsNested(t, start(t, program, kind), arrowType) })
	}
	for kind, holding := range map[string]int{"log": 6, "varying": 5} {
		t.Run("verify/"+kind, func(t *testing.T) {
			dir := install(t, program, kind)
			file := filepath.Join(dir, "journal")
			nodes.WriteFile(t, file, nil)
			config := map[string]any{"kind": kind, "source": map[string]string{"file": file}, "feed": "cat >> " + file}
			nodes.VerifyConnector(t, dir, filepath.Join(dir, kind), config, holding)
		})
	}
	t.Run("parquet", func(t *testing.T) { exchangesColumns(t, start(t, program, "columns")) })
	t.Run("formats", func(t *testing.T) { deletesInAnyFormat(t, start(t, program, "log")) })
	t.Run("mirror", func(t *testing.T) { mirrorsTables(t, start(t, program, "tables")) })
	t.Run("returning table", func(t *testing.T) {
		t.Parallel()
		readsReturnedTable(t, start(t, program, "tables"))
	})
	t.Run("misspelled table", func(t *testing.T) {
		t.Parallel()
		marksMissingTable(t, start(t, program, "tables"))
	})
	t.Run("dropped table", func(t *testing.T) {
		t.Parallel()
		marksDroppedTable(t, start(t, program, "tables"))
	})
	t.Run("distant key", func(t *testing.T) {
		t.Parallel()
		explainsDistantKey(t, start(t, program, "tables"))
	})
	t.Run("failing describe", func(t *testing.T) {
		t.Parallel()
		showsFailingDescribe(t, start(t, program, "tables"))
	})
	t.Run("no capture", func(t *testing.T) { refusesToCapture(t, start(t, program, "log")) })
	t.Run("counts once", func(t *testing.T) { countsOnce(t, start(t, program, "log")) })
	t.Run("warns", func(t *testing.T) {
		f := start(t, program, "varying")
		f.createTable("t", "id BIGINT")
		nodes.Equal(t, f.warnsOfRepeats("CREATE VIEW n AS SELECT count(*) FROM t"), true)
		nodes.Equal(t, f.warnsOfRepeats("CREATE VIEW large AS SELECT id FROM t WHERE id > 9"), false)
	})
}

func appliesChanges(t *testing.T, f *fixture) {
	const names = "SELECT string_agg(name, '' ORDER BY id) FROM t"
	f.createTable("t", "id BIGINT PRIMARY KEY, name TEXT NOT NULL")
	nodes.Equal(t, f.warnsOfRepeats("CREATE VIEW n AS SELECT count(*) FROM t"), false)
	f.write("begin", `{"id":1,"name":"a"}`, `{"id":2,"name":"b"}`, `{"id":3,"name":"c"}`, "end")
	f.await(names, "abc")
	f.write(`-{"id":1}`, `{"id":2,"name":"B"}`, `{"id":4,"name":"d"}`)
	f.await(names, "Bcd")

	f.write("begin", `{"id":2,"name":"B"}`)
	f.crash()
	f.write(`{"id":5,"name":"e"}`, "end")
	f.await(names, "Be")
	f.await("SELECT * FROM n", "2")
	f.write("begin", "end")
	f.await("SELECT * FROM n", "0")
}

func deletesInAnyFormat(t *testing.T, f *fixture) {
	f.Run("CREATE SCHEMA item (id I64, name STRING)")
	f.Run("CREATE WIRE CSV SCHEMA item_csv MODE STRICT DELIMITER '|' (id integer, name string)")
	f.Run("CREATE CODEC piped FROM WIRE CSV SCHEMA item_csv TO SCHEMA item")
	for i, c := range []struct{ clauses, row string }{
		{"DECODE CSV", "%d,%s"},
		{"DECODE USING piped", "%d|%s"},
	} {
		f.file = filepath.Join(t.TempDir(), "journal")
		nodes.WriteFile(t, f.file, nil)
		f.Run(fmt.Sprintf("CREATE TABLE t%d (id BIGINT PRIMARY KEY, name TEXT NOT NULL) FROM PLUGIN c OPTIONS {'file' = '%s'} %s",
			i, f.file, c.clauses))
		names := fmt.Sprintf("SELECT string_agg(name, '' ORDER BY id) FROM t%d", i)
		row := func(id int, name string) string { return fmt.Sprintf(c.row, id, name) }
		f.write("begin", row(1, "a"), row(2, "b"), row(3, "c"), "end", `-{"id":1}`, `-{"id":2}`, row(2, "B"), row(4, "d"))
		f.await(names, "Bcd")
		f.write("begin", row(4, "D"), "end")
		f.await(names, "D")
	}
}

func mirrorsTables(t *testing.T, f *fixture) {
	const both = `SELECT (SELECT string_agg("Full Name", '' ORDER BY id) FROM m_a) || (SELECT count(*) FROM m_b)`
	f.write(`a {"id":1,"Full Name":"x"}`, `b {"id":1}`, `a {"id":2,"Full Name":"y"}`, `skipped {"id":1}`)
	options := "OPTIONS {'file' = '" + f.file + "'}"
	f.Run("CREATE MIRROR m FROM PLUGIN c " + options + " EXCEPT ('skip*')")
	f.Expect(both, "xy1") // the query waits for the snapshots
	f.write(`a -{"id":1}`, `b {"id":2}`)
	f.await(both, "y2")
	f.crash()
	f.write(`a {"id":3,"Full Name":"z"}`, `later {"id":7}`)
	f.await(both, "yz2")
	f.await("SELECT id FROM m_later", "7")

	f.Run("CREATE TABLE own (id BIGINT PRIMARY KEY) FROM PLUGIN c " + options + " SNAPSHOT TABLE 'a'")
	f.await("SELECT sum(id) FROM own", "5")
	f.refuses("CREATE TABLE zz (LIKE SOURCE) FROM PLUGIN c "+options+" SNAPSHOT TABLE 'zz'", `the source has no table "zz"`)
	f.refuses("CREATE TABLE raw (id BIGINT) FROM PLUGIN c "+options+" DECODE JSON", "only SQL tables that have a key")
	f.refuses("CREATE MIRROR n FROM PLUGIN c OPTIONS {'table' = 'a'}", "sets the option 'table' itself")
	f.refuses("CREATE MIRROR n FROM PLUGIN c "+options+" TO PLUGIN c", "the tables that it reads")
}

func readsReturnedTable(t *testing.T, f *fixture) {
	f.write(`a {"id":1}`)
	f.Run("CREATE MIRROR m FROM PLUGIN c OPTIONS {'file' = '" + f.file + "'}")
	f.Expect("SELECT id FROM m_a", "1")
	nodes.WriteFile(t, f.file+".hidden", []byte("a"))
	f.awaitDescribed("it was dropped", true)
	f.awaitDescribed("incomplete=yes", true)

	// The table comes back with another row, of which the connector's log has no change.
	journal := nodes.Must(os.OpenFile(f.file, os.O_WRONLY, 0))
	nodes.Must(journal.WriteString(`a {"id":2}`))
	nodes.NoError(t, errors.Join(journal.Close(), os.Remove(f.file+".hidden")))
	f.await("SELECT id FROM m_a", "2")
	f.awaitDescribed("incomplete=yes", false)
}

func marksMissingTable(t *testing.T, f *fixture) {
	isMarked := func() bool { return strings.Contains(f.Run("DESCRIBE TABLE t"), "incomplete") }
	f.write(`a {"id":1}`)
	f.Run("CREATE TABLE t (id BIGINT PRIMARY KEY) FROM PLUGIN c OPTIONS {'file' = '" + f.file + "'} SNAPSHOT TABLE 'b'")
	nodes.Eventually(t, "the table is marked", isMarked)
	nodes.Contains(t, f.Run("DESCRIBE TABLE t"), "the source has no such table")
	f.write(`b {"id":2}`)
	f.await("SELECT id FROM t", "2")
	nodes.Eventually(t, "the mark is cleared", func() bool { return !isMarked() })
}

func marksDroppedTable(t *testing.T, f *fixture) {
	isMarked := func() bool { return strings.Contains(f.Run("DESCRIBE TABLE own"), "incomplete") }
	f.write(`a {"id":1}`)
	f.Run("CREATE TABLE own (LIKE SOURCE) FROM PLUGIN c OPTIONS {'file' = '" + f.file + "'} SNAPSHOT TABLE 'a'")
	f.Expect("SELECT id FROM own", "1")
	nodes.WriteFile(t, f.file+".hidden", []byte("a"))
	nodes.Eventually(t, "the table is marked", isMarked)
	nodes.Contains(t, f.Run("DESCRIBE TABLE own"), "the source has no such table")
	f.Expect("SELECT id FROM own", "1")

	// The table comes back with another row, of which the connector's log has no change.
	journal := nodes.Must(os.OpenFile(f.file, os.O_WRONLY, 0))
	nodes.Must(journal.WriteString(`a {"id":2}`))
	nodes.NoError(t, errors.Join(journal.Close(), os.Remove(f.file+".hidden")))
	f.await("SELECT id FROM own", "2")
	nodes.Eventually(t, "the mark is cleared", func() bool { return !isMarked() })
}

func explainsDistantKey(t *testing.T, f *fixture) {
	nodes.WriteFile(t, f.file+".columns", []byte(`[{"name": "id", "type": "timestamptz"}]`))
	f.write(`a {"id":"2024-05-05 01:02:03"}`, `a {"id":"9999-12-31 23:59:59"}`)
	f.Run("CREATE MIRROR m FROM PLUGIN c OPTIONS {'file' = '" + f.file + "'}")
	f.Expect("SELECT count(*) FROM m_a", "1")
	nodes.Eventually(t, "the mark has advice", func() bool {
		return strings.Contains(f.Run("DESCRIBE TABLE m_a"), "describe it as VARCHAR")
	})

	nodes.WriteFile(t, f.file+".columns", []byte(`[{"name": "id", "type": "text"}]`))
	f.await("SELECT max(id) FROM m_a", "9999-12-31 23:59:59")
	f.awaitDescribed("incomplete=yes", false)
}

func showsFailingDescribe(t *testing.T, f *fixture) {
	f.write(`a {"id":1}`)
	f.Run("CREATE MIRROR m FROM PLUGIN c OPTIONS {'file' = '" + f.file + "'}")
	nodes.WriteFile(t, f.file+".hidden", []byte("error"))
	f.awaitDescribed("the login is locked", true)
	nodes.NoError(t, os.Remove(f.file+".hidden"))
	f.awaitDescribed("the login is locked", false)
}

// awaitDescribed waits until DESCRIBE MIRROR m has a text, or lacks it.
func (f *fixture) awaitDescribed(text string, shown bool) {
	f.t.Helper()
	nodes.Eventually(f.t, fmt.Sprint("the mirror shows ", text, ": ", shown), func() bool {
		return strings.Contains(f.Run("DESCRIBE MIRROR m"), text) == shown
	})
}

func refusesToCapture(_ *testing.T, f *fixture) {
	f.refuses("CREATE MIRROR m FROM PLUGIN c", "needs the traits Captures and Describes")
	f.refuses("CREATE TABLE t (id BIGINT PRIMARY KEY) FROM PLUGIN c", "the table needs DECODE")
	f.refuses("CREATE TABLE t (id BIGINT) FROM PLUGIN c DECODE PARQUET", "PARQUET is a format of whole files")
	f.createTable("t", "id BIGINT")
	f.refuses("CREATE EMITTER e FROM t TO PLUGIN c CREATE IF MISSING", "create_if_missing")
}

func (f *fixture) refuses(sql, reason string) {
	f.t.Helper()
	_, err := f.Try(sql)
	if err == nil {
		f.t.Fatalf("%s is accepted", sql)
	}
	text := err.Error()
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
		text += failure.Hint
	}
	nodes.Contains(f.t, text, reason)
}

func countsOnce(t *testing.T, f *fixture) {
	const rowsPerRound = 50_000
	f.createTable("t", "id BIGINT")
	nodes.Equal(t, f.warnsOfRepeats("CREATE VIEW n AS SELECT count(*) AS total, max(id) AS top FROM t"), false)
	rows := 0
	for range 3 {
		var lines []string
		for range rowsPerRound {
			rows++
			lines = append(lines, fmt.Sprintf(`{"id":%d}`, rows))
		}
		f.write(lines...)
		f.await(fmt.Sprintf("SELECT top > %d FROM n", rows-rowsPerRound), "t")
		f.crash()
	}
	f.await("SELECT top FROM n", fmt.Sprint(rows))
	f.await("SELECT total FROM n", fmt.Sprint(rows))
}

func sendsNested(t *testing.T, f *fixture, arrowType string) {
	written := filepath.Join(t.TempDir(), "out")
	nodes.WriteFile(t, written, nil)
	f.createTable("t", "v STRUCT(tags VARCHAR[])")
	f.Run("CREATE EMITTER e FROM t TO PLUGIN c OPTIONS {'file' = '" + written + "'}")
	f.write(`{"v":null}`, `{"v":{"tags":["red",null]}}`, `{"v":null}`)
	nodes.Eventually(t, "the sink has three rows", func() bool {
		return strings.Count(string(nodes.ReadFile(t, written)), "\n") >= 3
	})
	nodes.Contains(t, string(nodes.ReadFile(t, written)),
		fmt.Sprintf("%[1]s (null)\n%[1]s {\"tags\":[\"red\",null]}\n%[1]s (null)\n", arrowType))
}
