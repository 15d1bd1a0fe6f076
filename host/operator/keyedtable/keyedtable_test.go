// SPDX-License-Identifier: Apache-2.0

package keyedtable_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const definition = `CREATE TABLE t (k BIGINT PRIMARY KEY, small BIGINT NOT NULL, large BIGINT) FROM FILE 'in' DECODE JSON;`

const none = -1

// event is a table change. Its large value is omitted if that is none.
type event struct{ op, number, key, small, large int }

func (e event) row(w *origin.Writer, sequence int) statefultest.Row {
	omitted := nodetest.Null
	if e.large == none {
		omitted = "large"
	}
	values := fmt.Sprintf("%d|%d|%s|%d|%d|%s|%s",
		e.key, e.small, statefultest.Optional(e.large), e.op, e.number, omitted, nodetest.Null)
	return statefultest.Row{Values: values, Writer: w, Sequence: uint64(sequence)}
}

// database generates a log, and knows the rows after it.
type database struct {
	*rand.Rand
	rows    map[int]event
	log     []event
	changes int
}

const keys = 12

func (d *database) change() {
	d.changes++
	n, key, other := d.changes, d.IntN(keys), d.IntN(keys)
	old, exists := d.rows[key]
	_, taken := d.rows[other]
	next := event{descriptor.OpUpsert, 2*n + 1, key, n, n}
	switch choice := d.IntN(40); {
	case choice == 0:
		clear(d.rows)
		next.op = descriptor.OpTruncate
	case !exists || choice < 8:
		d.rows[key] = next
	case choice < 16:
		delete(d.rows, key)
		next.op = descriptor.OpDelete
	default:
		if !taken && choice < 30 {
			delete(d.rows, key)
			d.log = append(d.log, event{op: descriptor.OpRekey, number: 2 * n, key: key})
			next.key = other
		}
		d.rows[next.key] = event{key: next.key, small: n, large: old.large}
		next.large = none
	}
	d.log = append(d.log, next)
}

// delivery is a row that the source has sent. logged is where it resumes once that is acknowledged.
type delivery struct {
	event
	logged  int
	settled bool
}

// simulation sends the log and snapshots as the PostgreSQL source does, and delivers them in any order.
type simulation struct {
	database
	t      *testing.T
	h      *statefultest.Harness
	plan   model.ResultTable
	writer origin.Writer

	// sent is by sequence. session is the first of the current session, and acknowledged the last of the prefix.
	sent                          []delivery
	session, acknowledged, logged int
	// snapshotEnd is the sequence that must be acknowledged for the last snapshot to be complete.
	snapshotEnd int

	emitters map[string]map[string]string
	views    map[int]statefultest.Bag
}

func (s *simulation) send(e event) {
	if s.IntN(8) == 0 && e.op != descriptor.OpResume { // a row of another table
		s.sent = append(s.sent, delivery{logged: s.sent[len(s.sent)-1].logged, settled: true})
	}
	s.sent = append(s.sent, delivery{event: e, logged: s.logged})
}

func (s *simulation) stream() {
	for s.logged < len(s.log) {
		s.logged++
		s.send(s.log[s.logged-1])
	}
}

func (s *simulation) snapshot() {
	s.send(event{op: descriptor.OpBeginSnapshot})
	for _, key := range slices.Sorted(maps.Keys(s.rows)) {
		s.send(event{descriptor.OpRead, 0, key, s.rows[key].small, s.rows[key].large})
	}
	s.send(event{op: descriptor.OpEndSnapshot})
	s.snapshotEnd = len(s.sent) - 1
}

func (s *simulation) reconnect() {
	s.session, s.logged = len(s.sent), s.sent[s.acknowledged].logged
	s.send(event{op: descriptor.OpResume, number: s.acknowledged})
	s.stream()
	if s.acknowledged < s.snapshotEnd {
		s.snapshot()
	}
}

// deliver feeds a share of the unacknowledged rows and some others, shuffled, and may then raise the floor.
func (s *simulation) deliver(percent int) {
	var rows []statefultest.Row
	for i := max(s.acknowledged-5, 1); i < len(s.sent); i++ {
		chance := percent
		if i < s.session || s.sent[i].settled {
			chance = 10
		}
		if s.sent[i].op != 0 && s.IntN(100) < chance {
			s.sent[i].settled = true
			row := s.sent[i].row(&s.writer, i)
			if i > 1 && s.sent[i-1].op == 0 && s.IntN(4) > 0 { // the ingestor has counted the row of another table
				row.Values = strings.TrimSuffix(row.Values, nodetest.Null) + "1"
			}
			rows = append(rows, row)
		}
	}
	s.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	s.h.Feed(0, rows...)
	if s.IntN(100) < percent {
		for i := max(s.acknowledged+1, s.session); i < len(s.sent) && s.sent[i].settled; i++ {
			s.acknowledged = i
		}
		s.writer.Raise(uint64(s.acknowledged + 1))
		s.h.Upstream.SetFloor(s.writer.Stream, s.writer.Floor())
	}
	s.h.Settle()
	s.fold()
}

// addReaders restarts the table with another emitter and view.
func (s *simulation) addReaders() {
	serial := len(s.views) + 1
	name := fmt.Sprint("reader", serial)
	s.emitters[name], s.views[serial] = map[string]string{}, statefultest.Bag{}
	plan := s.plan
	plan.Backfills = slices.Sorted(maps.Keys(s.emitters))
	plan.Changes = &model.TableChanges{}
	plan.Feed = new(*plan.Feed)
	for _, serial := range slices.Sorted(maps.Keys(s.views)) {
		plan.Feed.Readers = append(plan.Feed.Readers, model.FeedReader{Serial: serial})
	}
	s.h.Spec = keyedtable.Spec(&plan)
	s.h.Restart(1 + s.IntN(2))
	s.fold()
}

// fold passes the output to the readers. Each change must fit the rows that an emitter has.
func (s *simulation) fold() {
	for _, change := range s.h.Take("t") {
		op, values, _ := strings.Cut(change.Values, "|")
		key, _, _ := strings.Cut(values, "|")
		for name, rows := range s.emitters {
			switch old := rows[key]; {
			case (op == "insert" || op == name) && old == "", op == "update" && old != "":
				rows[key] = values
			case op == "delete" && old == values:
				delete(rows, key)
			case op == name || s.emitters[op] == nil:
				s.t.Fatalf("%s follows %q", change.Values, old)
			}
		}
	}
	for _, row := range s.h.Take("t" + ast.WeightedSuffix) {
		fields := strings.Split(row.Values, "|")
		readers, _ := strconv.Atoi(fields[3])
		weight, _ := strconv.Atoi(fields[4])
		for serial, bag := range s.views {
			if readers >= serial || readers == -serial {
				bag.Add(strings.Join(fields[:3], "|"), weight)
			}
		}
	}
}

func (s *simulation) requireEqual() {
	s.deliver(100)
	s.requireRows()
}

// requireRows compares the rows that the readers have with those of the database.
func (s *simulation) requireRows() {
	want := statefultest.Bag{}
	for _, row := range s.rows {
		want.Add(fmt.Sprintf("%d|%d|%d", row.key, row.small, row.large), 1)
	}
	for _, rows := range s.emitters {
		got := statefultest.Bag{}
		for _, values := range rows {
			got.Add(values, 1)
		}
		got.Require(s.t, want)
	}
	for _, bag := range s.views {
		bag.Require(s.t, want)
	}
	if rows := s.h.Op.Observe().Rows; rows != int64(len(want)) {
		s.t.Fatalf("the table counts %d rows, want %d", rows, len(want))
	}
}

func TestReorderedAndRedeliveredChanges(t *testing.T) {
	for seed := range soak.Seeds(24, 2000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { simulate(t, seed) })
	}
}

func simulate(t *testing.T, seed uint64) {
	w := nodetest.New(t, "CREATE SCHEMA unused (n I64);", 2)
	defer w.Close()
	statement, _ := parse.Statement(definition)
	compiled, errs := model.Check(nodetest.Domain, nil, []ast.Statement{statement}, model.CompileSQL(sql.Compiler()))
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	w.Graph = compiled.Graph
	plan := model.Find[model.ResultTable](w.Graph, "t"+ast.RowsSuffix)
	plan.Changes.Captured = true
	s := &simulation{
		database: database{Rand: rand.New(rand.NewPCG(seed, 1)), rows: map[int]event{}}, t: t, plan: *plan,
		h: statefultest.Vary(t, w, &plan.Node, keyedtable.Spec(plan), 2*seed), sent: []delivery{{}},
		emitters: map[string]map[string]string{}, views: map[int]statefultest.Bag{},
	}
	defer s.h.Close()
	s.writer.Stream = 7
	s.addReaders()
	for range 200 {
		switch choice := s.IntN(100); {
		case choice < 65:
			s.change()
			s.stream()
		case choice < 85:
			s.deliver(70)
		case choice < 91:
			s.reconnect()
		case choice < 93: // a change that the log lacks
			delete(s.rows, s.IntN(keys))
			s.snapshot()
		case choice < 96:
			s.addReaders()
		default:
			s.requireEqual()
		}
	}
	s.requireEqual()

	// A snapshot that begins a stream repairs the sinks.
	for key := range s.emitters["reader1"] {
		s.emitters["reader1"][key] = "outdated"
	}
	s.writer.Stream++
	s.snapshot()
	s.requireEqual()
}
