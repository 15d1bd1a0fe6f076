// SPDX-License-Identifier: Apache-2.0

// Package aggregator implements the AGGREGATOR, which computes GROUP BY and DISTINCT.
//
// The state of a group depends only on the summed weights of its rows, so retractions may arrive before
// their insertions. A group exists while its weight is positive. It stores the result that it sent last, so
// that a retraction always equals its insertion.
package aggregator

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/feed"
	"github.com/nervix-go/nervix/host/operator/finite"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The tables. Numbers in values are little-endian.
const (
	// groups has, by the key of each group:
	//
	//	flags:u8 weight:i64 slots keySize:uvarint key results
	//
	// Each accumulator has a slot of constant size. key and results are rows of rowcodec, and results is
	// present only with flagSent.
	groups keyed.Table = iota
	// details has what does not fit in a slot, under the key of the group and a tag; see group.detail.
	details
)

const (
	flagMarked = 1 << iota
	flagSent
	// flagPlausible means that a row had an event time within stateful.Step.Horizon.
	flagPlausible
	// flagFailed means that the group has no row because a result is too large, and that this was reported.
	flagFailed
)

const (
	weightOffset = 1
	slotsOffset  = weightOffset + 8
)

// A block is runs whose lookups are made together. A step can yield only between blocks, so the slots of
// one take at most blockBytes.
const (
	blockRuns  = 256
	blockBytes = 64 << 10
)

// Spec returns the description of an aggregator for the driver.
func Spec(plan *model.Aggregator) stateful.Spec {
	spec := stateful.RelationalSpec(&plan.Relational, func() stateful.Machine { return newMachine(plan) })
	spec.IgnoresOrigins = true
	spec.Extension = feed.NewSpec(&plan.Relational)
	policy := lag.Policy{Class: lag.Summing, Cause: "it is storing the results of many changed rows"}
	for _, a := range plan.Accumulators {
		if a.Set != nil {
			spec.EntryBytes += int64(a.Set.Size())
		}
		if a.Kind == model.SQLAggregate { // only these may read their whole group for one result
			policy = lag.Policy{Class: lag.Revising, Cause: "an aggregate reads a large group again for each change"}
		}
	}
	if plan.Rows.Weighted() && !plan.EventTime {
		spec.Lag = policy
	}
	if len(sortFields(plan)) > 0 {
		spec.LoadSorting = stateful.SortManyGroups
	}
	return spec
}

// sortFields returns the fields by which the entries are ordered: the group, and then the values of the first
// accumulator that stores each.
func sortFields(plan *model.Aggregator) []int {
	for _, a := range plan.Accumulators {
		if a.Distinct || a.Kind == model.SortedValues {
			return slices.Concat(plan.GroupBy, a.Fields)
		}
	}
	return plan.GroupBy
}

// Finite returns the constructor of the operator that replaces the machine for finite input, or nil.
func Finite(plan *model.Aggregator) finite.Constructor {
	return finite.Grouping(plan, finite.GroupingRules{Failure: failure, OverflowText: overflowText})
}

type machine struct {
	plan         *model.Aggregator
	accumulators []accumulator
	// detailed are the accumulators that may have details, and distinct those with DISTINCT.
	detailed []accumulator
	distinct []*distinct
	// extremes are those that collect their details until flush.
	extremes []*extremes
	// offsets has the start of each slot, followed by slotsEnd.
	offsets  []int
	slotsEnd int
	// sorts is set if a group is so costly to update that all its rows in a batch should form one run.
	sorts bool
	out   *stateful.ChangeOutput
	feed  *feed.Feed
	large largeGroup

	// The fields below are working memory.
	batch      operands
	group      group
	late       stateful.LateRows
	keyColumns []arrow.Array
	encoder    rowcodec.Encoder
	lookups    keyed.KeyList
	keys       []byte
	rows       []uint32
	runs       []run
	changes    []byte
	numbers    []uint16 // of the run of each row; see combine
	// entries has the entry of each run of a block, and bounds the limits of those runs in rows.
	entries [][]byte
	bounds  []uint32

	keyRow, entry, results []byte
}

// run is rows of one group: machine.rows[first:end], with the key machine.keys[keyFrom:keyTo].
type run struct {
	branch         keyed.Branch
	keyFrom, keyTo uint32
	first, end     uint32
}

func newMachine(plan *model.Aggregator) *machine {
	m := &machine{plan: plan, slotsEnd: slotsOffset, offsets: []int{slotsOffset}}
	for i, a := range plan.Accumulators {
		made := newAccumulator(plan, i)
		m.accumulators = append(m.accumulators, made)
		inner := made
		if d, ok := made.(*distinct); ok {
			m.distinct = append(m.distinct, d)
			inner = d.accumulator
		}
		if e, ok := inner.(*extremes); ok {
			m.extremes = append(m.extremes, e)
		}
		if a.Kind != model.ValueCount && (a.Set == nil || !a.Set.Fixed()) {
			m.detailed = append(m.detailed, made)
		}
		m.slotsEnd += made.slotSize()
		m.offsets = append(m.offsets, m.slotsEnd)
		m.sorts = m.sorts || a.Set != nil && !a.Set.Fixed()
	}
	fields, keys := plan.Result.Fields(), len(plan.GroupBy)
	m.feed = feed.New(&plan.Relational, keys)
	m.out = stateful.NewChangeOutput(&plan.Node,
		stateful.ChangePart{Record: expr.RecordInput, Fields: fields[:keys]},
		stateful.ChangePart{Record: expr.RecordInput, Fields: fields[keys : keys+len(plan.Calls)]})
	return m
}

// Layouts implements stateful.Machine.
func (m *machine) Layouts() []keyed.Layout {
	return []keyed.Layout{groups: keyed.Hashed, details: keyed.Ordered}
}

// Rows implements stateful.Machine.
func (m *machine) Rows(s *stateful.Step, in *stateful.Input) {
	m.Abandon()
	m.load(s, in)
	defer m.release()
	if !m.combine(in) {
		m.findRuns(s, in)
		if m.sorts {
			m.mergeRuns()
		}
	}
	size := min(max(blockBytes/m.slotsEnd, 1), blockRuns)
	if m.sorts {
		size = 1
	}
	for block := range slices.Chunk(m.runs, size) {
		if block[0].first > 0 && s.ShouldYield() {
			s.Postponed = append(s.Postponed, m.rows[block[0].first:]...)
			return
		}
		for _, d := range m.distinct {
			d.findChanges(s, m, block)
		}
		m.lookups.Reset(groups)
		for i := range block {
			m.lookups.End(append(m.lookups.Begin(block[i].branch), m.keyOf(&block[i])...))
		}
		m.apply(s, block)
	}
}

// SortOrder implements stateful.Sortable.
func (m *machine) SortOrder(_ *stateful.Step, in *stateful.Input) []uint32 {
	keys := stateful.SelectColumns(in.Batch.Record.Columns(), sortFields(m.plan))
	if len(keys) > len(m.plan.GroupBy) { // they include values, which seldom repeat within a group
		return stateful.KeyOrder(keys, in.Batch.Rows(), nil)
	}
	return finite.GroupedOrder(keys, in.Batch.Rows())
}

func (m *machine) load(s *stateful.Step, in *stateful.Input) {
	columns := in.Batch.Record.Columns()
	m.batch = operands{env: &s.Bench.Env, columns: columns, times: in.Batch.Low}
	_, m.batch.weights = in.Split(m.plan.Rows)
	if m.plan.EventTime {
		m.batch.ends, m.batch.horizon = stateful.Times(columns[m.plan.CloseAt]), s.Horizon()
		m.batch.lastEnds = m.batch.ends
		if m.plan.LastEnd != model.NoField {
			m.batch.lastEnds = stateful.Times(columns[m.plan.LastEnd])
		}
		m.late.Begin(s, in, m.plan.Lateness)
	}
	m.keyColumns = pick(m.keyColumns[:0], columns, m.plan.GroupBy)
	m.encoder.Reset(m.keyColumns)
	for _, a := range m.accumulators {
		a.load(&m.batch)
	}
}

func (m *machine) release() {
	for _, a := range m.accumulators {
		a.release()
	}
	clear(m.keyColumns)
	clear(m.entries[:cap(m.entries)])
	m.encoder.Reset(nil)
	m.batch = operands{}
}

func pick(dst, columns []arrow.Array, fields []int) []arrow.Array {
	for _, at := range fields {
		dst = append(dst, columns[at])
	}
	return dst
}

func (m *machine) keyOf(r *run) []byte { return m.keys[r.keyFrom:r.keyTo] }

// findRuns rejects the rows that are late or invalid, and divides the others into runs.
func (m *machine) findRuns(s *stateful.Step, in *stateful.Input) {
	n := in.Batch.Rows()
	m.changes = m.encoder.Changes(m.changes, n)
	keys, rows, runs := m.keys[:0], slices.Grow(m.rows[:0], n), m.runs[:0]
	checked := m.batch.ends != nil || m.batch.failed != nil
	var lastKey []byte
	var lastBranch keyed.Branch
	var refused []runtime.Failure
	for _, r := range slices.Collect(in.Ranges(n)) {
		follows := false // the previous row is in the last run
		for row := r.From; row < r.To; row++ {
			if checked && m.refuse(&refused, row) {
				follows = false
				continue
			}
			rows = append(rows, uint32(row))
			if follows && m.changes[row] == 0 {
				continue
			}
			follows = true
			from := len(keys)
			keys = stateful.ShortenKey(m.encoder.AppendShortKey(keys, row), from)
			if r.Branch == lastBranch && sameKey(lastKey, keys[from:]) {
				keys = keys[:from]
				continue
			}
			lastBranch, lastKey = r.Branch, keys[from:]
			runs = append(runs, run{r.Branch, uint32(from), uint32(len(keys)), uint32(len(rows) - 1), 0})
		}
	}

	// Each run ends where the next one starts.
	end := uint32(len(rows))
	for i := len(runs) - 1; i >= 0; i-- {
		runs[i].end, end = end, runs[i].first
	}
	m.keys, m.rows, m.runs = keys, rows, runs
	s.Refuse(refused)
}

// refuse reports whether a row is late or invalid, and then appends its failure.
func (m *machine) refuse(refused *[]runtime.Failure, row int) bool {
	if m.batch.ends != nil && m.batch.lastEnds[row] <= m.late.Limit(row) {
		*refused = append(*refused, m.late.Failure(row, m.batch.times[row], stateful.WindowClosed))
		return true
	}
	if m.batch.failed == nil {
		return false
	}
	f, failed := m.batch.failed[row]
	if failed {
		*refused = append(*refused, f)
	}
	return failed
}

// sameKey is bytes.Equal. The last byte tells most numbers apart without a call.
func sameKey(a, b []byte) bool {
	return len(a) == len(b) && (len(a) == 0 || a[len(a)-1] == b[len(a)-1] && bytes.Equal(a, b))
}

// mergeRuns joins the runs of each group, keeping the order of its rows.
func (m *machine) mergeRuns() {
	runs, rows := m.runs, slices.Clone(m.rows)
	slices.SortFunc(runs, func(a, b run) int {
		if order := bytes.Compare(m.keyOf(&a), m.keyOf(&b)); order != 0 {
			return order
		}
		return int(a.first) - int(b.first)
	})
	m.runs, m.rows = m.runs[:0], m.rows[:0]
	for _, r := range runs {
		added, last := rows[r.first:r.end], len(m.runs)-1
		if last < 0 || m.runs[last].branch != r.branch || !sameKey(m.keyOf(&m.runs[last]), m.keyOf(&r)) {
			r.first = uint32(len(m.rows))
			m.runs = append(m.runs, r)
		}
		m.rows = append(m.rows, added...)
		m.runs[len(m.runs)-1].end = uint32(len(m.rows))
	}
}

// apply adds runs to their groups, whose keys are in m.lookups. Each part of the work has a loop of its own
// over all runs. An entry does not move meanwhile, because it keeps its size.
func (m *machine) apply(s *stateful.Step, runs []run) {
	for _, a := range m.detailed {
		for i := range runs {
			a.addDetails(m.groupOf(s, &runs[i]), m.rows[runs[i].first:runs[i].end], m.batch.weights)
		}
	}
	for _, e := range m.extremes {
		e.flush(s)
	}

	state := s.State.(*keyed.Tables)
	m.entries, m.bounds = m.entries[:0], append(m.bounds[:0], runs[0].first)
	for i := range runs {
		r := &runs[i]
		entry, existed := state.UpdateAt(&m.lookups, i)
		if !existed {
			m.keyRow = m.encoder.AppendRow(m.keyRow[:0], int(m.rows[r.first]))
			empty := m.emptyEntry(m.keyRow)
			entry = state.ResizeAt(&m.lookups, i, len(empty))
			copy(entry, empty)
		}
		if len(entry) <= m.slotsEnd {
			s.Err = rowcodec.ErrMalformed
			return
		}
		m.count(s, r, entry, existed)
		m.entries = append(m.entries, entry)
		m.bounds = append(m.bounds, r.end)
	}

	for i, a := range m.accumulators {
		if plain, ok := a.(*appendOnly); ok && plain.set.Fixed() {
			plain.in.AddRuns(m.entries, m.offsets[i], m.rows, m.bounds)
			continue
		}
		for n, entry := range m.entries {
			a.addSlot(m.slot(entry, i), m.rows[m.bounds[n]:m.bounds[n+1]], m.batch.weights)
		}
	}
}

// count adds the weight of a run to its entry, and schedules the result of the group.
func (m *machine) count(s *stateful.Step, r *run, entry []byte, existed bool) {
	rows, weights := m.rows[r.first:r.end], m.batch.weights
	total := int64(len(rows))
	if weights != nil {
		total = 0
		for _, row := range rows {
			total += weights[row]
		}
	}
	addInt(entry[weightOffset:], total)
	if !m.plan.EventTime {
		if entry[0]&flagMarked == 0 {
			mark(m.groupOf(s, r), entry)
		}
		return
	}
	s.Held += total
	if m.batch.times[rows[0]] <= m.batch.horizon {
		entry[0] |= flagPlausible
	}
	if !existed {
		s.State.SetTimer(keyed.Timer{Clock: keyed.EventTime, At: m.batch.ends[rows[0]], Branch: r.branch, Subkey: m.keyOf(r)})
	}
}

func (m *machine) groupOf(s *stateful.Step, r *run) *group {
	return m.selectGroup(s, r.branch, m.keyOf(r))
}

func (m *machine) selectGroup(s *stateful.Step, b keyed.Branch, key []byte) *group {
	m.group.step, m.group.branch, m.group.key = s, b, key
	return &m.group
}

// emptyEntry returns the entry of a group without rows, in m.entry.
func (m *machine) emptyEntry(keyRow []byte) []byte {
	m.entry = append(m.entry[:0], make([]byte, m.slotsEnd)...)
	m.entry = append(binary.AppendUvarint(m.entry, uint64(len(keyRow))), keyRow...)
	return m.entry
}

func (m *machine) slot(entry []byte, i int) []byte { return entry[m.offsets[i]:m.offsets[i+1]] }

func mark(g *group, entry []byte) {
	entry[0] |= flagMarked
	g.step.MarkChanged(g.branch, g.key)
}

func failure(kind expr.Kind, text string, fields []string) runtime.Failure {
	return runtime.Failure{
		Code: runtime.CodeEvaluation, Operation: "aggregate", Index: construct.NoIndex, Fields: fields,
		Reason: kind.String() + ": " + text, Class: kind.String(),
	}
}

func getInt(b []byte) int64    { return int64(binary.LittleEndian.Uint64(b)) }
func addInt(b []byte, n int64) { binary.LittleEndian.PutUint64(b, uint64(getInt(b)+n)) }

func appendInt(dst []byte, n int64) []byte { return binary.LittleEndian.AppendUint64(dst, uint64(n)) }
