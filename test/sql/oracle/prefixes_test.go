// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Whatever a query or a sink sees of a random view is its result over a prefix of the input, and no later
// result is over a shorter one.
//
// Tables have no order among them. So the test writes to one at a time, and waits until it has applied those
// records. That leaves a single sequence of possible prefixes.
func TestIntermediateResults(t *testing.T) {
	const queriesPerSeed = 12
	usesEventTime := regexp.MustCompile(`\b[ef]\b`) // such results depend on the watermark too
	for seed := range soak.Seeds(2, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			batch := newQueryBatch(t, seed, 12, seed%2 == 0)
			for len(batch.queries) < queriesPerSeed {
				query := batch.view()
				if !usesEventTime.MatchString(query) {
					batch.queries = append(batch.queries, query)
				}
			}
			bursts, states := batch.interleave()
			views := batch.histories(states)
			if len(views) < queriesPerSeed/4 {
				t.Fatalf("only %d views can be checked", len(views))
			}

			w := nodes.NewWorkspace(t)
			batch.dir = w.Dir
			for _, name := range tableNames {
				w.Write(name+".ndjson", "")
			}
			w.Serve()
			w.Apply(strings.ReplaceAll(batch.program(1+batch.IntN(3)), "' MODE", "' FOLLOW MODE"))
			session := w.Node.DialDomain("oracle")
			acknowledged := map[string]int{}
			for _, b := range bursts {
				nodes.AppendFile(t, w.Path(b.table+".ndjson"), strings.Join(b.records, ""))
				acknowledged[b.table] += len(b.records)
				nodes.Eventually(t, "the records are acknowledged", func() bool {
					pick(batch.generator, views...).checkQuery(session)
					return int(session.Ingestor(b.table).Position.Line) >= acknowledged[b.table]
				})
			}
			for _, view := range views {
				final := view.results[len(states)-1]
				nodes.Eventually(t, "the final result of "+view.query, func() bool {
					return maps.Equal(view.checkQuery(session), final) && maps.Equal(batch.output(view.number, view.plan), final)
				})
				view.checkSink(batch.sinkChanges(view.number, view.plan))
			}
		})
	}
}

// A burst is some records that are written together.
type burst struct {
	table   string
	records []string
}

// interleave divides the input of the tables a and b into bursts. It also returns the states for askDuckDB,
// first without input and then after each record.
func (r *queryBatch) interleave() (bursts []burst, states []map[string]string) {
	states = append(states, map[string]string{"a": "", "b": ""})
	for table, parts := range r.input {
		r.input[table] = slices.Collect(strings.Lines(strings.Join(parts, "")))
	}
	taken := map[string]int{}
	for len(states) <= len(r.input["a"])+len(r.input["b"]) {
		table := pick(r.generator, "a", "b")
		records := r.input[table][taken[table]:]
		records = records[:min(len(records), 1+r.IntN(4))]
		bursts = append(bursts, burst{table, records})
		for range records {
			taken[table]++
			states = append(states, map[string]string{table: r.rowsAfter(r.input[table][:taken[table]])})
		}
	}
	return bursts, states
}

// rowsAfter returns the NDJSON of a table that has read records, which are rows or Debezium events.
func (r *queryBatch) rowsAfter(records []string) string {
	rows := map[string]string{}
	for i, record := range records {
		var event struct{ Before, After map[string]json.RawMessage }
		nodes.NoError(r.t, json.Unmarshal([]byte(record), &event))
		switch {
		case event.After != nil:
			rows[string(event.After["row_id"])] = string(nodes.Must(json.Marshal(event.After))) + "\n"
		case event.Before != nil:
			delete(rows, string(event.Before["row_id"]))
		default:
			rows[fmt.Sprint(i)] = record
		}
	}
	return strings.Join(slices.Sorted(maps.Values(rows)), "")
}

// A viewHistory has the results that an updating view may show.
type viewHistory struct {
	t      *testing.T
	number int
	query  string
	plan   *sql.Plan
	// results counts the rows after each prefix. queried is the shortest prefix that the next query may see.
	results []map[string]int
	queried int
}

// histories returns the updating views for which DuckDB has a result in every state.
func (r *queryBatch) histories(states []map[string]string) (views []*viewHistory) {
	answers := r.askDuckDB(states...)
	for i, plan := range r.plans() {
		if !plan.Updating || slices.ContainsFunc(answers, func(state []answer) bool { return state[i].Error != "" }) {
			continue
		}
		view := &viewHistory{t: r.t, number: i, query: r.queries[i], plan: plan}
		for _, state := range answers {
			counts := map[string]int{}
			for _, row := range state[i].Rows {
				counts[canonical(row)]++
			}
			view.results = append(view.results, counts)
		}
		views = append(views, view)
	}
	return views
}

// nextPrefix returns the shortest prefix of at least the given length whose result is rows, or -1.
func (v *viewHistory) nextPrefix(from int, rows map[string]int) int {
	for prefix := from; prefix < len(v.results); prefix++ {
		if maps.Equal(v.results[prefix], rows) {
			return prefix
		}
	}
	return -1
}

// checkQuery reads the view, and returns its rows.
func (v *viewHistory) checkQuery(session *nodes.Session) map[string]int {
	rows := map[string]int{}
	for line := range strings.Lines(session.Do(fmt.Sprint("SELECT * FROM v", v.number)).Text) {
		var fields map[string]any
		nodes.NoError(v.t, json.Unmarshal([]byte(line), &fields))
		rows[canonicalColumns(v.plan, fields)]++
	}
	prefix := v.nextPrefix(v.queried, rows)
	if prefix < 0 {
		v.t.Fatalf("%s\nis not true after %d or more records: %v", v.query, v.queried, rows)
	}
	v.queried = prefix
	return rows
}

// checkSink checks that the changes can be divided into passes. A pass changes each key at most once, and
// leaves the result of a prefix. Passes are not marked, so it tries all divisions.
func (v *viewHistory) checkSink(changes []change) {
	// ends maps each number of changes at which a pass can end to the shortest prefix that it can reach.
	ends := map[int]int{0: 0}
	lastChange := map[string]int{}
	current := sinkRows{}
	for i, c := range changes {
		// The current pass began after the previous change of this key.
		maps.DeleteFunc(ends, func(end, _ int) bool { return end < lastChange[c.key] })
		if len(ends) == 0 {
			v.t.Fatalf("%s\nthe sink was never right between changes %d and %d: %v", v.query, lastChange[c.key], i+1, changes[:i+1])
		}
		lastChange[c.key] = i + 1
		current.apply(c)
		prefix := v.nextPrefix(slices.Min(slices.Collect(maps.Values(ends))), current.counts())
		if prefix >= 0 {
			ends[i+1] = prefix
		}
	}
}
