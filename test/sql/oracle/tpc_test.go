// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestTPCH(t *testing.T) {
	batch := newTPCBatch(t, "tpch")
	nodes.Equal(t, len(batch.queries), 22)
	batch.loadAndChange()
}

// All queries are compiled, and each seed runs a tenth of them, or a fifth in the long form.
func TestTPCDS(t *testing.T) {
	parts := 10
	if soak.On() {
		parts = 5
	}
	for seed := range soak.Seeds(1, parts) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			batch := newTPCBatch(t, "tpcds")
			var chosen []string
			for i, query := range batch.queries {
				// Some queries repeat a column name, which a view cannot. A subquery numbers them.
				batch.queries[i] = "SELECT * FROM (" + query + "\n)"
				if uint64(i%parts) == seed%uint64(parts) {
					chosen = append(chosen, batch.queries[i])
				}
			}
			nodes.Equal(t, len(batch.plans()), 99)
			batch.queries = chosen
			batch.loadAndChange()
		})
	}
}

// newTPCBatch generates the data and queries of a suite. All its tables have a key.
func newTPCBatch(t *testing.T, suite string) *queryBatch {
	r := &queryBatch{t: t, dir: t.TempDir(), final: map[string]string{}}
	var generated struct {
		Tables  map[string]string
		Queries []string
	}
	response := nodes.Pipe(t, "", servers.Program(t, "tpc"), "testdata/tpc.py", suite, "0.01", r.dir)
	nodes.NoError(t, json.Unmarshal([]byte(response), &generated))
	r.columns = generated.Tables
	r.queries = generated.Queries
	for _, name := range slices.Sorted(maps.Keys(r.columns)) {
		r.tables += fmt.Sprintf("CREATE TABLE %s (%s PRIMARY KEY) FROM FILE '%[1]s.ndjson' DECODE DEBEZIUM;\n",
			name, r.columns[name])
	}
	return r
}

// loadAndChange checks the views once the tables are loaded, and again after 1% of their rows have changed.
func (r *queryBatch) loadAndChange() {
	plans := r.plans()
	for _, step := range []string{".0", ".1"} {
		for name := range r.columns {
			path := filepath.Join(r.dir, name)
			r.final[name] = string(nodes.ReadFile(r.t, path+step))
			nodes.AppendFile(r.t, path+".ndjson", string(nodes.ReadFile(r.t, path+step+".events")))
		}
		nodes.RunProgram(r.t, r.dir, r.program(1), "--data", "data", "--strict").Must(r.t)
		r.viewsOnly = step == ".0"
		r.check(plans, false)
	}
}
