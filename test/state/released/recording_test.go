// SPDX-License-Identifier: Apache-2.0

package released

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// textRows holds values as the PostgreSQL port sends them. A null is nil.
type textRows [][]*string

// lines returns the rows in the form of pgclient.Conn.Try, sorted.
func (rows textRows) lines() (lines []string) {
	for _, values := range rows {
		texts := make([]string, len(values))
		for i, value := range values {
			texts[i] = "NULL"
			if value != nil {
				texts[i] = *value
			}
		}
		lines = append(lines, strings.Join(texts, "|"))
	}
	slices.Sort(lines)
	return lines
}

// difference has the rows that transactions remove from the results and add to them, by stage and read.
type difference map[string]map[string]struct{ Without, With textRows }

// recordedNode is what a single node, a cluster or a backup of a release held.
type recordedNode struct {
	Domains []string
	Answers []struct{ Args, Lines []string }
	// Acknowledged lists the transactions that returned before the cluster was killed, as rows of the
	// table journal. Difference is their effect.
	Acknowledged [][2]int
	Difference   difference
}

// recording has what the archives of release 0.5 and later have in common.
type recording struct {
	Single, Cluster, Restored recordedNode
	// Reads has the queries of each domain, by name. Results has their rows after each stage.
	Reads   map[string]map[string]string
	Results map[string]map[string]struct {
		Columns []string
		Rows    textRows
	}
	// Append has the lines, and Statements those of each domain, that lead to the later stages.
	Append     map[string][]string
	Statements map[string]map[string][]string
	// Outcomes has each subset of the commits that were in flight when the cluster was killed.
	Outcomes []struct {
		Committed  [][2]int
		Difference difference
	}

	dir string
	// differences apply to Results, in order.
	differences []difference
}

// recordedQuery is a query, and what the release sent to psql for it.
type recordedQuery struct {
	SQL, SQLState string
	Stdout, Types []string
}

// unpack unpacks the parts of an archive that have the given names, and decodes its expected results into
// archive, which embeds a.
func (a *recording) unpack(t *testing.T, commit string, archive any, parts ...string) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs many views")
	}
	t.Parallel()
	a.dir = filepath.Dir(unpack(t, "testdata/"+commit+".tar.zst", parts...).Data)
	decodeJSON(t, string(nodes.ReadFile(t, "testdata/"+commit+".expected.json")), archive)
	if min(len(a.Single.Domains), len(a.Cluster.Domains), len(a.Restored.Domains), len(a.Results)) == 0 {
		t.Fatal("the expected results are incomplete")
	}
}

// want returns the rows of a read after a stage.
func (a *recording) want(t *testing.T, stage, read string) []string {
	lines := a.Results[stage][read].Rows.lines()
	for _, d := range a.differences {
		for _, line := range d[stage][read].Without.lines() {
			i := slices.Index(lines, line)
			if i < 0 {
				t.Fatalf("the expected result of %s lacks the row %s", read, line)
			}
			lines = slices.Delete(lines, i, i+1)
		}
		lines = append(lines, d[stage][read].With.lines()...)
	}
	slices.Sort(lines)
	return lines
}

// result returns the result of one statement, in text.
func result(t *testing.T, c *pgclient.Conn, sql string) *pgconn.Result {
	return c.PgConn().ExecParams(t.Context(), sql, nil, nil, nil, nil).Read()
}

func rowsOf(r *pgconn.Result) (rows textRows) {
	for _, values := range r.Rows {
		texts := make([]*string, len(values))
		for i, value := range values {
			if value != nil {
				texts[i] = new(string(value))
			}
		}
		rows = append(rows, texts)
	}
	return rows
}

// checkReads waits until each read of a domain has its result. Views over files follow with a delay.
func (a *recording) checkReads(t *testing.T, c *pgclient.Conn, domain, stage string) {
	t.Helper()
	for read, query := range a.Reads[domain] {
		if _, expected := a.Results[stage][read]; !expected {
			continue
		}
		want, previous := a.want(t, stage, read), ""
		nodes.Within(t, 90*time.Second, fmt.Sprintf("%s is %q at stage %s", read, want, stage), func() bool {
			r := result(t, c, query)
			got := rowsOf(r).lines()
			right := r.Err == nil && slices.Equal(got, want)
			if report := fmt.Sprintf("%s: %q, %v", read, got, r.Err); !right && report != previous {
				t.Log(report)
				previous = report
			}
			return right
		})
	}
}

// checkResumes adds the recorded input, runs the statements of each stage, and checks every read.
func (a *recording) checkResumes(t *testing.T, in recordedNode, n *nodes.Node, inputDir string) {
	t.Helper()
	for file, lines := range a.Append {
		nodes.AppendFile(t, filepath.Join(n.Root, inputDir, file), strings.Join(lines, ""))
	}
	for _, stage := range []string{"changed", "evolved"} {
		for _, domain := range in.Domains {
			statements := a.Statements[stage][domain]
			if statements == nil {
				continue
			}
			c := pgclient.Connect(t, pgclient.URL(n, domain))
			for _, statement := range statements {
				c.Run(statement)
			}
			a.checkReads(t, c, domain, stage)
		}
	}
}

// checkQueries compares the rows, column types and errors of queries with those of the release.
func checkQueries(t *testing.T, n *nodes.Node, domain string, queries []recordedQuery) {
	t.Helper()
	c := pgclient.Connect(t, pgclient.URL(n, domain))
	nodes.Equal(t, len(queries) > 0, true)
	for _, q := range queries {
		r := result(t, c, q.SQL)
		if pgclient.State(r.Err) != q.SQLState {
			t.Errorf("%s: got %v, want the state %q", q.SQL, r.Err, q.SQLState)
		}
		if r.Err != nil {
			continue
		}
		var names, types []string
		for _, f := range r.FieldDescriptions {
			name := c.Run(fmt.Sprintf("SELECT pg_catalog.format_type(%d, %d)", f.DataTypeOID, f.TypeModifier))
			if name == "bpchar" { // as in PostgreSQL; the releases wrongly named the type whose length is 1
				name = "character"
			}
			names = append(names, f.Name)
			types = append(types, f.Name+"|"+name)
		}
		lines := []string{strings.Join(names, "|")}
		for _, values := range r.Rows {
			texts := make([]string, len(values))
			for i, value := range values {
				texts[i] = string(value)
				if value == nil {
					texts[i] = "(null)"
				}
			}
			lines = append(lines, strings.Join(texts, "|"))
		}
		if strings.Join(lines, "\n") != strings.Join(q.Stdout, "\n") || !slices.Equal(types, q.Types) {
			t.Errorf("%s:\n got %q, %q\nwant %q, %q", q.SQL, lines, types, q.Stdout, q.Types)
		}
	}
}

// startCluster starts the three nodes that were killed.
func (a *recording) startCluster(t *testing.T) (cluster []*nodes.Node) {
	for _, name := range []string{"n1", "n2", "n3"} {
		cluster = append(cluster, nodes.Launch(t, nodes.Options{
			Data: a.dir + "/cluster/" + name, Root: a.dir + "/cluster/files", Flags: []string{"--failure-timeout=15s"},
		}))
	}
	for _, n := range cluster {
		nodes.NoError(t, n.AwaitReady())
	}
	return cluster
}

// chooseOutcome finds out which of the commits in flight have been applied, and expects their effects from now on.
func (a *recording) chooseOutcome(t *testing.T, n *nodes.Node, domain string) {
	t.Helper()
	// A commit that the write log has stored may not be published yet. A later one returns only after it.
	c := pgclient.Connect(t, pgclient.URL(n, domain))
	for _, write := range []string{"INSERT INTO journal VALUES (9, 9)", "DELETE FROM journal WHERE writer = 9"} {
		nodes.Eventually(t, "the cluster accepts a write", func() bool { return result(t, c, write).Err == nil })
	}

	// Each transaction wrote a row of the journal. It must have every acknowledged one, and shows which
	// of those in flight have committed. All their other writes must then be there too.
	var journal *pgconn.Result
	nodes.Eventually(t, "the journal can be read", func() bool {
		journal = result(t, c, "SELECT * FROM journal")
		return journal.Err == nil
	})
	for _, outcome := range a.Outcomes {
		var want []string
		for _, entry := range slices.Concat(a.Cluster.Acknowledged, outcome.Committed) {
			want = append(want, fmt.Sprintf("%d|%d", entry[0], entry[1]))
		}
		slices.Sort(want)
		if slices.Equal(rowsOf(journal).lines(), want) {
			a.differences = []difference{a.Cluster.Difference, outcome.Difference}
		}
	}
	if a.differences == nil {
		t.Fatalf("no outcome has the journal %q", rowsOf(journal).lines())
	}
}
