// SPDX-License-Identifier: Apache-2.0

package writes

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// See also testdata/retention_postgres.sql. Rows of 2001 have expired, and those of 2200 have not.

const retentionProgram = `CREATE DATABASE shop DIALECT duckdb;
USE shop;
CREATE TABLE clicks (page TEXT, ts TIMESTAMP) FROM FILE 'clicks.ndjson' FOLLOW DECODE JSON;
CREATE TABLE visits (page TEXT PRIMARY KEY, ts TIMESTAMP) FROM FILE 'clicks.ndjson' FOLLOW DECODE JSON /* retention */;
CREATE TABLE notes (ts TIMESTAMP) /* retention */;
CREATE MATERIALIZED VIEW recent PARALLELISM 2 /* retention */ AS SELECT * FROM clicks;
CREATE VIEW clicked AS SELECT count(*) AS n FROM recent;
CREATE VIEW visited AS SELECT count(*) AS n FROM visits;
CREATE EMITTER changes FROM visits TO FILE 'changes.ndjson' ENCODE JSON;
`

const (
	dayRetention   = "RETENTION INTERVAL '1' DAY ON ts"
	retentionCount = `SELECT (SELECT count(*) FROM recent), (SELECT count(*) FROM visits),
		(SELECT count(*) FROM notes), clicked.n, visited.n FROM clicked, visited`
)

func click(page, year string) string {
	return `{"page":"` + page + `","ts":"` + year + `-01-01T00:00:00Z"}`
}

func TestRetentionOfStreams(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("clicks.ndjson", click("a", "2001"), click("a", "2001"), click("b", "2200"), `{"page":"c"}`)
	w.Serve()
	w.Apply(retentionProgram)
	c := pgclient.Connect(t, pgclient.URL(w.Node, "shop"))
	c.Run("INSERT INTO notes VALUES ('2001-01-01'), ('2200-01-01')")
	awaitResult(t, c, retentionCount, "4|3|2|4|3")
	w.AwaitRows("changes.ndjson", 3)

	// The reader of the table follows its deletes, and that of the view keeps its total.
	program := strings.ReplaceAll(retentionProgram, "/* retention */", dayRetention)
	w.Write("limited.nspl", program)
	nodes.Contains(t, w.Nervix("apply", "limited.nspl", "--refuse-loss").Stderr, "TABLE notes would lose its old rows")
	w.Apply(program)
	awaitResult(t, c, retentionCount, "2|2|1|4|2")
	nodes.Eventually(t, "the sink has the delete", func() bool {
		return strings.Contains(w.Read("changes.ndjson"), `{"_op":"delete","page":"a"`)
	})
	c.Expect("SELECT relations FROM nervix.restore_points WHERE created_by IS NOT NULL", "notes, recent, visits")
	for _, relation := range []string{"TABLE visits", "TABLE notes", "VIEW recent"} {
		nodes.Contains(t, w.Exec("shop", "SHOW CREATE "+relation), dayRetention)
		nodes.Contains(t, w.Exec("shop", "DESCRIBE "+relation), "retention: INTERVAL '1' DAY ON ts")
	}
	nodes.Contains(t, w.Exec("shop", "DESCRIBE VIEW clicked"), "generation: 1", "history: complete")
	nodes.Contains(t, w.Apply(w.Nervix("--domain", "shop", "export").Stdout), "nothing to do")

	// It lasts through a crash and a backup.
	w.Node = w.Node.Restart()
	w.Append("clicks.ndjson", click("a", "2001"), click("d", "2200"))
	c = pgclient.Connect(t, pgclient.URL(w.Node, "shop"))
	awaitResult(t, c, retentionCount, "3|3|1|6|3")
	w.Nervix("backup", "domain", "shop", "--output", "shop.tar").Must(t)
	report := w.Nervix("restore", "domain", "shop", "--as", "restored", "--input", "shop.tar", "--resume").Must(t)
	nodes.Contains(t, report, "the retention of TABLE notes deletes", "VIEW recent SET RETENTION NONE")
	restored := pgclient.Connect(t, pgclient.URL(w.Node, "restored"))
	restored.Run("INSERT INTO notes VALUES ('2001-01-01')")
	awaitResult(t, restored, "SELECT count(*) FROM notes", "1")

	// A copy is for keeping rows, so it has no retention.
	c.Run("CREATE RESTORE POINT 'p'")
	for _, relation := range []string{"TABLE notes", "VIEW recent"} {
		kind, _, _ := strings.Cut(relation, " ")
		c.Run("RESTORE " + relation + " AS copy_" + kind + " FROM RESTORE POINT 'p'")
		nodes.Equal(t, strings.Contains(w.Exec("shop", "SHOW CREATE "+kind+" copy_"+kind), "RETENTION"), false)
	}

	// A changed view keeps the remaining rows, and those still expire.
	created := w.Exec("shop", "CREATE MATERIALIZED VIEW late "+dayRetention+" AS SELECT * FROM recent")
	nodes.Equal(t, strings.Contains(created, "sql.unbounded"), false)
	awaitResult(t, c, "SELECT count(*) FROM late", "3")
	c.Run("CREATE OR REPLACE MATERIALIZED VIEW late " + dayRetention + " AS SELECT page || '!' AS page, ts FROM recent")
	w.Append("clicks.ndjson", click("e", "2001"), click("f", "2200"))
	awaitResult(t, c, "SELECT page FROM late ORDER BY page", "b!; c!; d!; f!")

	// The history of the view stays incomplete, even without the clause.
	c.Run("ALTER VIEW recent SET RETENTION NONE")
	const cause = "the retention of VIEW recent may have deleted earlier rows"
	nodes.Contains(t, w.Exec("shop", "CREATE VIEW again AS SELECT count(*) AS n FROM recent"), cause)
	nodes.Contains(t, w.Exec("shop", "DESCRIBE VIEW again"), "incomplete: 1 missed change", cause)
	for statement, want := range map[string]string{
		"CREATE OR REPLACE VIEW clicked AS SELECT count(page) AS n FROM recent": cause,
		"ALTER TABLE clicks SET " + dayRetention:                                "TABLE clicks stores no rows",
	} {
		nodes.Contains(t, w.Nervix("--domain", "shop", "-c", statement).Stderr, want)
	}
	c.Expect("SELECT n FROM clicked", "8")
}

func TestRetentionAnnouncesMissingRows(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("clicks.ndjson", click("a", "2001"), click("b", "2200"))
	w.Serve()
	w.Apply(strings.ReplaceAll(retentionProgram, "/* retention */", dayRetention))
	c := pgclient.Connect(t, pgclient.URL(w.Node, "shop"))
	awaitResult(t, c, retentionCount, "1|1|0|2|1")
	c.Run("CREATE RESTORE POINT 'p'")

	const expires = "its retention deletes the restored rows"
	for _, step := range []struct{ statement, want string }{
		{"RESTORE TABLE notes FROM RESTORE POINT 'p'", expires},
		{"DROP TABLE notes", "dropped"},
		{"UNDROP TABLE notes", expires},

		// The reader of a restored view starts again from the remaining rows.
		{"RESTORE VIEW recent FROM RESTORE POINT 'p'", expires},
		{"DESCRIBE VIEW clicked", "history: incomplete: the retention of VIEW recent"},

		{"CREATE OR REPLACE MATERIALIZED VIEW recent PARALLELISM 2 AS SELECT * FROM clicks", "no longer has a retention"},
		{"DESCRIBE VIEW recent", "retention: none, but a former one may have deleted rows"},

		{"ALTER TABLE visits SET RETENTION INTERVAL '200' YEAR ON ts", "RESET INGESTOR visits reads them again"},
		{"RESET INGESTOR visits", "visits"},
	} {
		nodes.Contains(t, w.Exec("shop", step.statement), step.want)
	}
	awaitResult(t, c, "SELECT n FROM visited", "2")

	w.Exec("shop", "STOP")
	w.Exec("shop", "DROP DATABASE shop")
	nodes.Contains(t, w.Nervix("-c", "UNDROP DATABASE shop").Must(t), "the retention of TABLE notes deletes")
}

func TestApplyWarnsThatARetentionEnds(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Serve()
	const program = "CREATE DATABASE shop; USE shop; CREATE TABLE notes (ts TIMESTAMP) "
	w.Apply(program + dayRetention)
	w.Write("unlimited.sql", program)
	applied := w.Nervix("apply", "unlimited.sql")
	nodes.Contains(t, applied.Stdout+applied.Stderr, "TABLE notes no longer has a retention", "alter TABLE notes")
}

func TestRetentionFollowsDomainClock(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Serve()
	w.Apply(`CREATE PACED DOMAIN past WITH PERIOD 1h SKEW 1h; USE past;
		CREATE TABLE notes (id INT, ts TIMESTAMP) ` + dayRetention + `;
		START AT '2001-01-01T00:00:00Z' TIME RATE 86400;`)
	c := pgclient.Connect(t, pgclient.URL(w.Node, "past"))

	// A day passes each second, so the second row expires after hours.
	c.Run("INSERT INTO notes VALUES (1, now()), (2, '2020-01-01')")
	awaitResult(t, c, "SELECT id FROM notes", "2")
}
