// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/querytest"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// checkAdHoc runs each query once over the final rows, in this process, and compares it with DuckDB's result.
func (r *queryBatch) checkAdHoc(expected [][][]any) {
	var script string
	for name, columns := range r.columns {
		script += fmt.Sprintf("CREATE TABLE %s (%s);\n", name, columns)
		if strings.HasPrefix(columns, columnList) { // so that conditions and joins use ranges
			script += fmt.Sprintf("CREATE INDEX %s_k ON %[1]s (k, n); CREATE INDEX %[1]s_d ON %[1]s (d);\n", name)
		}
	}
	snapshot := querytest.New(r.t, script)
	snapshot.Time = vtime.LogicalFromNS(time.Now().UnixNano())
	if r.generator != nil {
		snapshot.PageRows = 17
	}
	for name, rows := range r.final {
		snapshot.Load(r.t, ident.Name(name), rows)
	}

	var executor exec.Executor
	for i, rows := range expected {
		if rows == nil {
			continue
		}
		q := nspltest.Parse[*ast.QueryStatement](r.t, r.withEarlierViews(i)+";")[0]
		prepared, err := executor.Prepare(snapshot.Graph, q.Query, exec.Options{})
		var lines []string
		if err == nil {
			lines, err = querytest.ReadAll(r.t.Context(), nodes.Must(prepared.Run(snapshot, nil)))
		}
		if err != nil {
			r.t.Errorf("as a query: %s\n%v", r.queries[i], err)
			continue
		}
		got := map[string]int{}
		for _, line := range lines {
			var row []any
			nodes.NoError(r.t, json.Unmarshal([]byte("["+line+"]"), &row))
			got[canonical(row)]++
		}
		r.compare(i, got, countRows(rows), false)
	}
}

var viewName = regexp.MustCompile(`\bv(\d+)\b`)

// withEarlierViews returns a query in which WITH defines the views that it reads.
func (r *queryBatch) withEarlierViews(view int) string {
	text := strings.TrimSuffix(r.queries[view], "EMIT FINAL")
	for _, match := range viewName.FindAllStringSubmatch(text, -1) {
		if earlier := nodes.Must(strconv.Atoi(match[1])); earlier < view && r.generator != nil {
			text = fmt.Sprintf("WITH v%d AS (%s) SELECT * FROM (%s)", earlier, r.withEarlierViews(earlier), text)
		}
	}
	return text
}

// The other tests also run their queries in this way. This one needs no server, and so can try many more.
func TestRandomAdHocQueries(t *testing.T) {
	for seed := range soak.Seeds(1, 400) {
		batch := newQueryBatch(t, seed, 40, false)
		batch.mayReject = 10
		for range 100 {
			batch.queries = append(batch.queries, batch.view())
		}
		batch.checkAdHoc(batch.expected())
	}
}

func TestRandomQueriesOverLargeFiles(t *testing.T) {
	const rows, fileBytes = 40, 1 << 20 // `nervixd sql` reads smaller files with a view
	for seed := range soak.Seeds(1, 100) {
		batch := newQueryBatch(t, seed, rows, false)
		for name, lines := range batch.final {
			padded := strings.ReplaceAll(lines, "\n", strings.Repeat(" ", fileBytes/rows)+"\n")
			nodes.WriteFile(t, filepath.Join(batch.dir, name+".ndjson"), []byte(padded))
		}
		withoutView := 0
		for range 20 {
			if nodes.CompareQueryWithView(t, batch.dir, batch.tables+batch.view()) {
				withoutView++
			}
		}
		if withoutView == 0 {
			t.Errorf("seed %d: every query ran as a view", seed)
		}
	}
}
