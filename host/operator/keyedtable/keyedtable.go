// SPDX-License-Identifier: Apache-2.0

// Package keyedtable implements RESULT TABLE ... APPLY CHANGES, which stores the latest row of each key of a
// SQL table. Package bundled defines the changes that it reads.
//
// Deletes, truncation and omitted values depend on order, but the engine delivers rows in any. The table
// therefore restores the order of their origins first. Only the partitions of a topic, which have no common
// order, need a version in each row. Emitters get the changes in passes, as from any result table. Views get
// them as weighted rows within the open epoch, and so never wait for a sink.
package keyedtable

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec/changecodec"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/feed"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Spec returns the description of a table for the driver. plan.Changes must be set.
func Spec(plan *model.ResultTable) stateful.Spec {
	spec := versioned.Spec(plan, backfills, func() versioned.Machine { return newMachine(plan) },
		func() versioned.EntryDecoder { return NewEntryDecoder(plan) })
	// Applications read and update the rows of a writable table, so those use all free state memory.
	writable := plan.Changes.WriteTag != ""
	spec.MostlyCold = !writable
	spec.Convert = func(dst []byte, conversion *model.StateConversion, t keyed.Table, value []byte) ([]byte, error) {
		return convert(dst, plan.Layouts, conversion, t, value)
	}
	spec.EarlierSchemas = func(route int) []*types.Schema {
		return earlierSchemas(plan.Rows.Values, plan.Routes[route].Relay.Schema)
	}
	return spec
}

// earlierSchemas returns the schemas of an output before each of the table's last nullable columns was
// added. A domain can stop with changes in the outbox, which sinks and views need even after ADD COLUMN.
func earlierSchemas(columns, output *types.Schema) (earlier []*types.Schema) {
	fields := slices.Clone(output.Fields())
	for _, column := range slices.Backward(columns.Fields()) {
		if column.Name == ast.RowIDField { // a hidden key stays last
			continue
		}
		if !column.Optional {
			break
		}
		fields = slices.DeleteFunc(fields, func(f types.Field) bool { return f.Name == column.Name })
		earlier = append(earlier, types.NewSchema(output.Name(), fields))
	}
	return earlier
}

type machine struct {
	plan      *model.ResultTable
	table     *versioned.Step
	encodings []rowcodec.Encoding
	// reader decodes the entries. layoutKey is the result of that function.
	reader    EntryReader
	layoutKey []byte
	// required lists the columns that must not be null.
	required []int
	// hasLargeValues means that a column outside the key has values of varying size, which can be omitted.
	hasLargeValues bool
	// keyConfirmed means that the record keys of Debezium name the declared key.
	keyConfirmed bool
	// reportedSnapshot is the source time of the last new snapshot that checkSnapshot has reported, or 0.
	reportedSnapshot int64
	output
	historyState

	// These fields cache the state once loaded is set. Finish writes them back.
	loaded               bool
	branch               keyed.Branch
	header, storedHeader header
	streams              map[origin.Stream]*stream
	turns                turns
	err                  error

	// replacedBytes is the size of the rows that the current input has deleted or overwritten.
	replacedBytes int

	// The fields below are working memory.
	keyFields, allFields         rowcodec.Encoder
	versions                     versioned.History // of the entry that is being changed
	incoming                     change
	loadedEntry, encoded, merged []byte
	encodedProvenance            []byte
	batch                        insertBatch
	loadedBatch, encodedName     []byte
	normalizer                   changecodec.KeyNormalizer
	numbered                     numberedKey
}

var (
	_ feed.Source        = (*machine)(nil)
	_ stateful.Sequencer = (*machine)(nil)
	_ versioned.Machine  = (*machine)(nil)
)

func newMachine(plan *model.ResultTable) *machine {
	m := &machine{plan: plan, output: newOutput(plan), reader: NewEntryReader(plan), layoutKey: layoutKey(plan.Layouts)}
	m.normalizer.TrimSchemaID = plan.Changes.Debezium
	for i, f := range plan.Rows.Values.Fields() {
		m.encodings = append(m.encodings, rowcodec.EncodingOf(f.Type.Arrow()))
		if m.encodings[i].Length == 0 && !slices.Contains(plan.Key, i) {
			m.hasLargeValues = true
		}
		if !f.Optional {
			m.required = append(m.required, i)
		}
	}
	return m
}

// Attach implements versioned.Machine.
func (m *machine) Attach(step *versioned.Step) { m.table = step }

// Layouts implements stateful.Machine.
func (m *machine) Layouts() []keyed.Layout {
	return []keyed.Layout{
		entries: keyed.Ordered, recordKeys: keyed.Hashed, heldChanges: keyed.Ordered, rekeyedRows: keyed.Ordered,
		streams: keyed.Ordered, headers: keyed.Ordered, backfills: keyed.Ordered, history: keyed.Ordered,
		insertBatches: keyed.Ordered, batchChanges: keyed.Hashed,
	}
}

// load fills the caches, unless that is done.
func (m *machine) load(state keyed.State) {
	if m.loaded {
		return
	}
	m.loaded, m.branch, m.header = true, state.Open(nil), header{}
	m.streams = make(map[origin.Stream]*stream)
	if value, ok := state.Get(m.branch, headers, nil); ok {
		m.check(m.header.decode(value))
	}
	m.storedHeader = m.header
	m.check(m.turns.load(state, m.branch))
	for kind := range memoKinds {
		m.findMemos(state, kind)
	}
	state.Scan(m.branch, streams, nil, nil, false, func(_, value []byte) bool {
		st := new(stream)
		m.check(st.decode(value))
		m.streams[st.id] = st
		return true
	})
}

// check records an error, which fails the step.
func (m *machine) check(err error) {
	if m.err == nil {
		m.err = err
	}
}

// Rows implements stateful.Machine.
func (m *machine) Rows(s *stateful.Step, in *stateful.Input) {
	m.load(s.State)
	columns := in.Batch.Record.Columns()
	values, controls := columns[:len(m.encodings)], columns[len(m.encodings):]
	ops, numbers := controls[0].(*array.Int64), controls[1].(*array.Int64)
	omitted, sourceKeys := controls[2].(*array.String), controls[3].(*array.String)
	var keys []arrow.Array
	for _, i := range m.plan.Key {
		keys = append(keys, values[i])
	}
	m.keyFields.Reset(keys)
	m.allFields.Reset(values)
	defer m.keyFields.Reset(nil)
	defer m.allFields.Reset(nil)

	var st *stream
	c := &m.incoming
	warmEnd := 0
	checksKey := m.plan.Changes.Debezium // once in a batch
	m.replacedBytes = 0
	for row := range in.All() {
		if m.replacedBytes >= maxReplacedBytes {
			s.Postponed = append(s.Postponed, uint32(row))
			continue
		}
		if row >= warmEnd {
			warmEnd = min(row+warmRows, ops.Len())
			m.warm(s, row, warmEnd)
		}
		c.op, c.number, c.omitted, c.recordKey = uint64(ops.Value(row)), 0, c.omitted[:0], c.recordKey[:0]
		c.key = stateful.ShortenKey(m.keyFields.AppendShortKey(c.key[:0], row), 0)
		c.row = m.allFields.AppendRow(c.row[:0], row)
		if c.op == descriptor.OpReplace && in.Origins[row].Index > 0 {
			c.op = descriptor.OpUpsert // the rows of one record do not replace each other
		}
		if numbers.IsValid(row) {
			c.number = uint64(numbers.Value(row))
		}
		if omitted.IsValid(row) {
			c.omitted = append(c.omitted, omitted.Value(row)...)
		}
		c.foreign, c.inputRow = 0, uint32(row)+1
		if m.plan.Changes.WriteTag != "" {
			m.applyWritten(s, c, sourceKeys.Value(row))
			continue
		}
		if sourceKeys.IsValid(row) && m.plan.Changes.Captured {
			c.foreign, _ = strconv.ParseUint(sourceKeys.Value(row), 10, 64)
		} else if sourceKeys.IsValid(row) {
			m.setRecordKey(s, c, sourceKeys.Value(row))
			if checksKey && c.number != 0 && c.op == descriptor.OpUpsert {
				checksKey = false
				m.compareKeyColumns(s, sourceKeys.Value(row))
			}
		}
		if st == nil || st.id != in.Origins[row].Stream {
			st = m.openStream(s, in.Origins[row].Stream)
		}
		m.receive(s, st, in.Origins[row], c)
	}
	m.sendSnapshotRows(s)
}

// maxReplacedBytes ends a step once it has deleted or overwritten so many bytes of rows. A delete has only the key of
// its row, so the size of the input does not bound that.
const maxReplacedBytes = 2 << 20

// warmRows is how many entries are loaded into the CPU cache together.
const warmRows = 64

// warm prepares the lookups for the rows [from, to) of the current batch.
func (m *machine) warm(s *stateful.Step, from, to int) {
	for row := from; row < to; row++ {
		m.encoded = m.keyFields.AppendShortKey(m.encoded[:0], row)
		s.State.Hint(m.branch, entries, m.encoded)
	}
	s.State.Warm()
}

// Timer implements stateful.Machine. There are no timers.
func (m *machine) Timer(*stateful.Step, keyed.Timer) {}

// Evict implements stateful.Machine. It emits no deletes: sinks keep the rows of a table that is dropped.
func (m *machine) Evict(*stateful.Step, keyed.Branch) { m.loaded = false }

// Finish implements stateful.Machine.
func (m *machine) Finish(s *stateful.Step) {
	if m.loaded {
		m.storeStreams(s)
		m.turns.store(s.State, m.branch)
		m.expireHistory(s)
		m.storeBatch(s)
	}
	if m.loaded && m.header != m.storedHeader {
		m.storedHeader = m.header
		s.State.Put(m.branch, headers, nil, m.header.append(nil))
	}
	s.Err = cmp.Or(s.Err, m.err)
	m.changes.Flush(s)
	m.feed.Flush(s)

	released := keyed.ReleaseScratch(&m.incoming.key, &m.incoming.row, &m.loadedEntry, &m.encoded, &m.merged,
		&m.batch.inserts, &m.loadedBatch)
	m.versions.ReleaseScratch(released)
}
