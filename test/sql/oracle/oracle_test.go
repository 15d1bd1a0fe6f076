// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/rules"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) {
	// By default, the runs of these tests spend a sixth of their time collecting garbage.
	os.Setenv("GOGC", "300")
	servers.Main(m)
}

// Each file of queries runs over append-only tables, and again while rows are updated and deleted. The
// second run is rescaled halfway, and in the long form both are.
func TestWrittenQueries(t *testing.T) {
	for _, path := range nodes.Must(filepath.Glob("testdata/*.sql")) {
		written := regexp.MustCompile(`(?s)\n-- (\S+)\n(.*?);`).FindAllStringSubmatch(string(nodes.ReadFile(t, path)), -1)
		var queries []string
		for _, match := range written {
			queries = append(queries, match[2])
		}
		name := strings.TrimSuffix(filepath.Base(path), ".sql")
		t.Run(name+"/appended", func(t *testing.T) {
			batch := newQueryBatch(t, soak.Seed(1), 120, false)
			batch.queries = queries
			for i, plan := range batch.plans() {
				if plan.Updating != (written[i][1] == "updating") {
					t.Errorf("not %s: %s", written[i][1], queries[i])
				}
			}
			parts := 1
			if soak.On() {
				parts = 2
			}
			batch.run(parts, false)
		})
		t.Run(name+"/changed", func(t *testing.T) {
			batch := newQueryBatch(t, soak.Seed(1), 120, true)
			for _, query := range queries {
				if strings.Contains(query, "now()") { // it needs append-only rows
					query = strings.ReplaceAll(query, "FROM a", "FROM e")
				}
				batch.queries = append(batch.queries, query)
			}
			batch.run(2, false)
		})
	}
}

func TestRandomQueries(t *testing.T) {
	const queriesPerSeed = 25
	// Of so many seeds, one is rescaled, and another is also killed. Those take several times as long.
	cycle := uint64(3)
	if soak.On() {
		cycle = 9
	}
	for seed := range soak.Seeds(3, 800) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			batch := newQueryBatch(t, seed, 40, seed%2 == 0)
			batch.mayReject = 3
			for range queriesPerSeed {
				batch.queries = append(batch.queries, batch.view())
			}
			switch seed % cycle {
			case 1, 2:
				batch.run(2, seed%cycle == 2)
			default:
				batch.run(1, false)
			}
		})
	}
}

// A server always applies all rules, so these views are compiled here, and run as NSPL.
func TestWithoutOptionalRules(t *testing.T) {
	required := slices.DeleteFunc(slices.Clone(rules.List), func(rule rules.Rule) bool { return rule.Optional })
	queries := 20
	if soak.On() {
		queries = 50
	}
	for seed := range soak.Seeds(1, 40) {
		batch := newQueryBatch(t, seed, 40, false)
		batch.mayReject = 3
		for range queries {
			batch.queries = append(batch.queries, batch.view())
		}
		plans := batch.plansBy(sql.CompilerWith(required))
		program := "CREATE DOMAIN oracle;\nUSE oracle;\n" + batch.tables
		for i, optimized := range batch.plans() {
			if plans[i].Updating != optimized.Updating || !slices.Equal(plans[i].Key, optimized.Key) {
				t.Errorf("an optional rule changes the form of the output: %s", batch.queries[i])
			}
			for _, def := range plans[i].Definitions {
				program += strings.TrimSuffix(print.Statement(def), ";") + ";\n"
			}
			program += emitterOf(i)
		}
		for name, rows := range batch.final {
			nodes.AppendFile(t, filepath.Join(batch.dir, name+".ndjson"), rows)
		}
		nodes.RunProgram(t, batch.dir, program+"START;", "--strict").Must(t)
		batch.check(plans, false)
	}
}

// The subtasks of a parallel table aggregate their own files, also when they are rescaled after a kill.
func TestPreAggregation(t *testing.T) {
	const calls = "count(*) AS c1, count(s) AS c2, sum(d) AS c3, avg(n) AS c4, min(s) AS c5, max(t) AS c6, " +
		"sum(x) FILTER (WHERE p) AS c7, sum(n) AS c8"
	for seed := range soak.Seeds(2, 50) {
		batch := newQueryBatch(t, seed, 120, false)
		batch.files = 4
		batch.queries = []string{
			"SELECT " + calls + " FROM a",
			"SELECT " + calls + " FROM b WHERE n > 100",
			"SELECT window_start, window_end, " + calls + " FROM TUMBLE(e, t, INTERVAL 10 SECOND) GROUP BY ALL",
			"SELECT window_end, " + calls + " FROM HOP(f, t, INTERVAL 4 SECOND, INTERVAL 12 SECOND) GROUP BY ALL " +
				"HAVING count(*) > 5",
		}
		for i, plan := range batch.plans() {
			if len(plan.PreAggregated) == 0 {
				t.Errorf("only one stage: %s", batch.queries[i])
			}
		}
		batch.run(3, seed%2 == 1)
	}
}

// A queryBatch runs several queries as the views of one domain.
type queryBatch struct {
	*generator
	t       *testing.T
	dir     string
	input   map[string][]string
	tables  string
	queries []string
	// files, if not 0, makes the tables parallel, over so many files each.
	files int
	// columns are those of each table, and final has the rows that remain after all input.
	columns, final map[string]string
	// mayReject is how many queries DuckDB may fail on. It lacks some forms of correlated subqueries.
	mayReject int
	// viewsOnly saves the time of checkAdHoc.
	viewsOnly bool
}

// newQueryBatch generates the tables. If keyed is set, those without event time also update and delete rows.
func newQueryBatch(t *testing.T, seed uint64, rows int, keyed bool) *queryBatch {
	servers.Python(t)
	r := &queryBatch{
		generator: &generator{Rand: rand.New(rand.NewPCG(seed, 0))}, t: t, dir: t.TempDir(),
		input: map[string][]string{}, final: map[string]string{}, columns: map[string]string{},
	}
	for _, name := range tableNames {
		r.columns[name] = columnList
		if keyed {
			r.columns[name] += ", row_id BIGINT"
		}
		r.input[name] = r.rows(name, rows)
		r.final[name] = strings.Join(r.input[name], "")
		columns, format := r.columns[name], "JSON"
		if hasEventTime(name) {
			columns += ", WATERMARK FOR t AS t - INTERVAL 5 SECOND"
		} else if keyed {
			columns, format = columns+" PRIMARY KEY", "DEBEZIUM"
			r.input[name], r.final[name] = r.changes(r.final[name] + strings.Join(r.rows(name, rows/2), ""))
		}
		r.tables += fmt.Sprintf("CREATE TABLE %s (%s) FROM FILE '%[1]s.ndjson' MODE ACK PARALLEL MAX %[3]d DECODE %s;\n",
			name, columns, pick(r.generator, 3, 11, 1000), format)
	}
	return r
}

func (r *queryBatch) program(parallelism int) string {
	text := "CREATE DOMAIN oracle;\nUSE oracle;\n" + r.tables
	if r.files > 0 {
		text = strings.ReplaceAll(text, " ("+columnList, fmt.Sprintf(" PARALLELISM %d (%s", parallelism+1, columnList))
		text = strings.ReplaceAll(text, ".ndjson'", "-*.ndjson'")
	}
	for i, q := range r.queries {
		text += fmt.Sprintf("CREATE VIEW v%d PARALLELISM %d AS %s;\n", i, parallelism, q)
		text += emitterOf(i)
	}
	return text + "START;\n"
}

func emitterOf(view int) string {
	return fmt.Sprintf("CREATE EMITTER out%d FROM v%[1]d TO FILE 'out/%[1]d.ndjson' ENCODE JSON;\n", view)
}

// plans compiles the views, for their columns and keys.
func (r *queryBatch) plans() []*sql.Plan { return r.plansBy(sql.Compiler()) }

func (r *queryBatch) plansBy(compiler *sqlapi.Compiler) (plans []*sql.Plan) {
	text := r.program(1)
	statements, errs := parse.Text(text)
	if len(errs) > 0 {
		r.t.Fatal(errs[0].Render(text))
	}
	var definitions catalog.Catalog
	for _, s := range statements {
		if view, ok := s.Stmt.(*ast.CreateView); ok {
			plan, _, errs := compiler.CompileView(view, sql.Environment{
				Catalog: definitions, PreAggregates: func(*ast.CreateTable) bool { return r.files > 0 },
			})
			if len(errs) > 0 {
				r.t.Fatal(errs[0].Render(text))
			}
			plans = append(plans, plan)
		}
		if def, ok := s.Stmt.(ast.Definition); ok {
			definitions = definitions.With(def)
		}
	}
	return plans
}

// run supplies the input in parts, each to a run with another parallelism, and checks the output.
func (r *queryBatch) run(parts int, kills bool) {
	plans := r.plans()
	parallelism := r.Perm(parts + 1)
	for part := range parts {
		for name, lines := range r.input {
			added := lines[len(lines)*part/parts : len(lines)*(part+1)/parts]
			nodes.AppendFile(r.t, filepath.Join(r.dir, name+".ndjson"), strings.Join(added, ""))
			for i := 0; r.files > 0 && i < len(added); i++ {
				nodes.AppendFile(r.t, filepath.Join(r.dir, fmt.Sprintf("%s-%d.ndjson", name, i%r.files)), added[i])
			}
		}
		program := r.program(1 + parallelism[part])
		if kills {
			r.runAndKill(program)
		}
		nodes.RunProgram(r.t, r.dir, program, "--data", "data", "--strict", fmt.Sprint("--final=", part == parts-1)).Must(r.t)
	}
	r.check(plans, kills)
}

// check compares the output of all views with DuckDB's results over the final rows.
func (r *queryBatch) check(plans []*sql.Plan, kills bool) {
	expected := r.expected()
	if !r.viewsOnly {
		r.checkAdHoc(expected)
	}
	for i, rows := range expected {
		if rows == nil {
			continue
		}
		// After a kill, a sink may repeat rows. That does not change the folded rows of an updating view.
		r.compare(i, r.output(i, plans[i]), countRows(rows), kills && !plans[i].Updating)
	}
}

func countRows(rows [][]any) map[string]int {
	counts := map[string]int{}
	for _, row := range rows {
		counts[canonical(row)]++
	}
	return counts
}

// runAndKill kills a run once it has written a random amount of output.
func (r *queryBatch) runAndKill(program string) {
	nodes.WriteFile(r.t, filepath.Join(r.dir, "p.nspl"), []byte(program))
	written := func() (size int64) {
		entries, _ := os.ReadDir(filepath.Join(r.dir, "out"))
		for _, entry := range entries {
			if info, err := entry.Info(); err == nil {
				size += info.Size()
			}
		}
		return size
	}
	limit := written() + r.Int64N(8000)
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	command := exec.CommandContext(ctx, nodes.Built().Daemon, "run", "p.nspl", "--data", "data")
	command.Dir = r.dir
	nodes.NoError(r.t, command.Start())
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	nodes.Within(r.t, 2*time.Minute, "output or the end of the run", func() bool { return len(ended) > 0 || written() > limit })
	cancel()
	<-ended
}

// An answer is DuckDB's result of a query.
type answer struct {
	Rows  [][]any
	Error string
}

// askDuckDB returns the answers by state and query. A state has the rows of the tables that differ from the
// previous one, as NDJSON.
func (r *queryBatch) askDuckDB(states ...map[string]string) (answers [][]answer) {
	var files []any
	for i, state := range states {
		tables := map[string]any{}
		for name, rows := range state {
			path := filepath.Join(r.dir, fmt.Sprint(name, ".state", i))
			nodes.WriteFile(r.t, path, []byte(rows))
			tables[name] = map[string]string{"Path": path, "Columns": r.columns[name]}
		}
		files = append(files, tables)
	}
	request := nodes.Must(json.Marshal(map[string]any{"states": files, "queries": r.queries}))
	response := nodes.Pipe(r.t, string(request), servers.Python(r.t), "testdata/duck.py")
	nodes.NoError(r.t, json.Unmarshal([]byte(response), &answers))
	return answers
}

// expected returns DuckDB's rows for each query, or nil if it has failed.
func (r *queryBatch) expected() (results [][][]any) {
	answers := r.askDuckDB(r.final)[0]
	nodes.Equal(r.t, len(answers), len(r.queries))
	rejected := 0
	for i, answer := range answers {
		results = append(results, answer.Rows)
		if answer.Error != "" {
			rejected++
			r.t.Logf("DuckDB fails on %s\n%.200s", r.queries[i], answer.Error)
		}
	}
	if rejected > r.mayReject {
		r.t.Errorf("DuckDB has failed on %d queries", rejected)
	}
	return results
}

// A change is a line in the sink of a view.
type change struct {
	key     string
	row     string // in canonical form
	deletes bool
}

// sinkChanges returns the changes that a view has written. In an append-only view, each has its own key.
func (r *queryBatch) sinkChanges(view int, plan *sql.Plan) (changes []change) {
	for line, fields := range nodes.ReadRows[map[string]any](r.t, filepath.Join(r.dir, "out", fmt.Sprint(view, ".ndjson"))) {
		key := []any{fields[string(ast.CopyField)]}
		for _, col := range plan.Columns {
			if slices.Contains(plan.Key, col.Field) {
				key = append(key, fields[col.Name])
			}
		}
		if !plan.Updating {
			key = []any{line}
		}
		changes = append(changes, change{
			key:     string(nodes.Must(json.Marshal(key))),
			row:     canonicalColumns(plan, fields),
			deletes: fields[string(ast.OpField)] == "delete",
		})
	}
	return changes
}

// sinkRows maps keys to the rows that remain after some changes.
type sinkRows map[string]string

func (s sinkRows) apply(c change) {
	s[c.key] = c.row
	if c.deletes {
		delete(s, c.key)
	}
}

func (s sinkRows) counts() map[string]int {
	counts := map[string]int{}
	for _, row := range s {
		counts[row]++
	}
	return counts
}

// output counts the rows of a view. It folds the changes of an updating one by their key.
func (r *queryBatch) output(view int, plan *sql.Plan) map[string]int {
	current := sinkRows{}
	for _, c := range r.sinkChanges(view, plan) {
		current.apply(c)
	}
	return current.counts()
}

// canonicalColumns is canonical for the columns of a view in a JSON object.
func canonicalColumns(plan *sql.Plan, fields map[string]any) string {
	var row []any
	for _, col := range plan.Columns {
		row = append(row, fields[col.Name])
	}
	return canonical(row)
}

// canonical returns a text that is equal for equal rows, up to the eleventh digit of a fraction.
func canonical(row []any) string {
	var values []string
	for _, v := range row {
		text := fmt.Sprintf("%#v", v)
		switch v := v.(type) {
		case float64:
			text = fmt.Sprintf("%.11g", v)
			if v == float64(int64(v)) {
				text = fmt.Sprint(int64(v))
			}
		case []any:
			text = "[" + canonical(v) + "]"
		case map[string]any:
			var members []any
			for _, name := range slices.Sorted(maps.Keys(v)) {
				if v[name] != nil {
					members = append(members, name, v[name])
				}
			}
			text = "{" + canonical(members) + "}"
		case string:
			if at, err := time.Parse(time.RFC3339, v); err == nil {
				text = at.UTC().Format(time.RFC3339Nano)
			}
		}
		values = append(values, text)
	}
	return strings.Join(values, " | ")
}

func (r *queryBatch) compare(view int, got, want map[string]int, repeats bool) {
	rows := maps.Clone(got)
	maps.Copy(rows, want)
	var differences []string
	for _, row := range slices.Sorted(maps.Keys(rows)) {
		if got[row] < want[row] || got[row] > want[row] && (!repeats || want[row] == 0) {
			differences = append(differences, fmt.Sprintf("%d times, want %d: %s", got[row], want[row], row))
		}
	}
	if n := len(differences); n > 0 {
		r.t.Errorf("v%d: %s\n%d rows differ:\n%s", view, r.queries[view], n, strings.Join(differences[:min(n, 6)], "\n"))
	}
}
