// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// byteRows is a Source whose values are a number and its copies, one byte each.
type byteRows struct{}

func (byteRows) Feed() *Feed { return nil }

func (byteRows) FeedRow(_ *stateful.Step, _ keyed.Branch, key, value []byte) Row {
	if value == nil {
		return Row{}
	}
	number := uint64(key[0])<<8 | uint64(value[0])
	return Row{Head: binary.LittleEndian.AppendUint64([]byte{0}, number), Copies: int64(value[1])}
}

// feedSimulation interleaves changes, restarts, new readers and retired ones with steps of one row.
type feedSimulation struct {
	step    stateful.Step
	plan    model.Relational
	feed    *Feed
	cursors keyed.Table
	// stored has the copies of each row, and received those of the reader with each serial.
	stored   map[int64]int64
	received map[int64]map[int64]int64
}

func addCopies(rows map[int64]int64, row, copies int64) {
	rows[row] += copies
	if rows[row] == 0 {
		delete(rows, row)
	}
}

func (s *feedSimulation) restart() {
	s.feed = New(&s.plan, 1)
	if s.feed != nil {
		s.feed.Cursors = s.cursors
		s.feed.RowsInValues = s.cursors != 0
	}
	s.feed.load(&s.step)
}

func (s *feedSimulation) change(r *rand.Rand) {
	state, key := s.step.State, []byte{byte(r.IntN(12))}
	b := state.Open(nil)
	value, _ := state.Get(b, 0, key)
	old := byteRows{}.FeedRow(nil, b, key, value)
	if value != nil {
		addCopies(s.stored, int64(key[0])<<8|int64(value[0]), -old.Copies)
	}
	value = []byte{0, byte(old.Copies + 1)}
	if s.plan.Feed.Weighted {
		value = []byte{byte(r.IntN(3)), byte(r.IntN(3))}
	}
	addCopies(s.stored, int64(key[0])<<8|int64(value[0]), int64(value[1]))
	state.Put(b, 0, key, value)
	s.feed.Replace(&s.step, b, key, old, byteRows{}.FeedRow(nil, b, key, value))
	if value[1] == 0 {
		state.Delete(b, 0, key)
	}
	s.feed.Flush(&s.step)
}

func (s *feedSimulation) deliver() {
	for _, result := range s.step.Results {
		columns := result.Columns[expr.RecordInput]
		for row := range result.Rows {
			at := func(column int) int64 { return columns[column].(*array.Int64).Value(row) }
			weight := int64(1)
			if s.plan.Feed.Weighted {
				weight = at(2)
			}
			for serial, rows := range s.received {
				if at(1) >= serial || at(1) == -serial {
					addCopies(rows, at(0), weight)
				}
			}
		}
		for _, column := range columns {
			column.Release()
		}
	}
	s.step.Results = nil
}

func TestFeedReadersGetStoredRows(t *testing.T) {
	w := nodetest.New(t, "CREATE SCHEMA s (n I64)", 1)
	defer w.Close()
	for seed := range soak.Seeds(12, 4000) {
		state, err := keyed.Load(keyed.Config{Layouts: make([]keyed.Layout, tableFeed+1)})
		require.NoError(t, err)
		plan := &model.ViewFeed{Columns: []types.Field{{Type: types.Of(types.I64)}}, Weighted: seed%4 > 0}
		s := &feedSimulation{
			step: stateful.Step{State: state, Bench: w.Benches[0]}, plan: model.Relational{Feed: plan},
			stored: map[int64]int64{}, received: map[int64]map[int64]int64{},
		}
		s.step.Yield()
		s.cursors = keyed.Table(seed % 2)
		r := rand.New(rand.NewPCG(seed, 0))
		for i := 0; i < 200 || len(s.feed.loadingSerials()) > 0; i++ {
			switch action := r.IntN(40); {
			case i >= 200, action > 20 && s.feed != nil:
				s.feed.advance(&s.step, byteRows{})
			case action == 0:
				plan.Readers = append(plan.Readers, model.FeedReader{Serial: i + 1})
				s.received[int64(i+1)] = map[int64]int64{}
				s.restart()
			case action == 1 && s.feed != nil:
				plan.Readers[r.IntN(len(plan.Readers))].Retired = plan.Weighted && s.cursors == 0
				s.restart()
			case action == 2:
				s.restart()
			default:
				s.change(r)
			}
			require.NoError(t, s.step.Err)
			s.deliver()
		}
		for _, reader := range plan.Readers {
			got := s.received[int64(reader.Serial)]
			if reader.Retired && len(got) > 0 || !reader.Retired && !maps.Equal(got, s.stored) {
				t.Fatalf("seed %d: %+v has %v, and the table %v", seed, reader, got, s.stored)
			}
		}
	}
}

// listedRows is a Source whose keys are indexes into it.
type listedRows []Row

func (listedRows) Feed() *Feed { return nil }

func (l listedRows) FeedRow(_ *stateful.Step, _ keyed.Branch, key, _ []byte) Row {
	return l[binary.BigEndian.Uint16(key)]
}

// A backfill decodes some rows together and others alone. All must keep their values and their order.
func TestBackfillKeepsRowsOfEveryForm(t *testing.T) {
	w := nodetest.New(t, "CREATE SCHEMA s (n I64)", 1)
	defer w.Close()
	for seed := range soak.Seeds(4, 200) {
		state, err := keyed.Load(keyed.Config{Layouts: make([]keyed.Layout, tableFeed+1)})
		require.NoError(t, err)
		r := rand.New(rand.NewPCG(seed, 1))
		headType := types.Of([]types.Scalar{types.I64, types.String}[seed%2])
		var source listedRows
		var want []string
		for i := range uint16(5000) {
			row, text := randomRow(r, headType)
			source, want = append(source, row), append(want, text)
			state.Put(state.Open(nil), 0, binary.BigEndian.AppendUint16(nil, i), nil)
		}

		f := New(&model.Relational{Feed: &model.ViewFeed{
			Columns:  []types.Field{{Type: headType}, {Type: types.Of(types.I64)}},
			Weighted: true, Readers: []model.FeedReader{{Serial: 7}},
		}}, 1)
		step := stateful.Step{State: state, Bench: w.Benches[0]}
		for f.load(&step); f.hasUnfinished(); {
			f.advance(&step, source)
			require.NoError(t, step.Err)
		}
		var got []string
		for _, result := range step.Results {
			c := result.Columns[expr.RecordInput]
			for row := range result.Rows {
				got = append(got, fmt.Sprintln(c[0].ValueStr(row), c[1].ValueStr(row), c[2].ValueStr(row), c[3].ValueStr(row)))
			}
			for _, column := range c {
				column.Release()
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: the %d rows of the backfill differ from the %d stored ones", seed, len(got), len(want))
		}
	}
}

// randomRow returns a row with one column in its head and one in its tail, and the line that reader 7 should get.
// Most rows have one copy and no tail.
func randomRow(r *rand.Rand, headType types.Type) (row Row, text string) {
	number := r.Int64()
	var head, tail any = number, array.NullValueStr
	row = Row{Head: binary.LittleEndian.AppendUint64([]byte{0}, uint64(number)), Copies: 1}
	if headType.Scalar == types.String {
		value := strings.Repeat("x", r.IntN(300))
		head, row.Head = value, append(binary.AppendUvarint([]byte{0}, uint64(len(value))), value...)
	}
	switch r.IntN(400) {
	case 0:
		row.Copies = 3
	case 1:
		tail, row.Tail = number, binary.LittleEndian.AppendUint64([]byte{0}, uint64(number))
	case 2:
		head, row.Head = array.NullValueStr, []byte{1}
	case 3:
		head, row.Head = array.NullValueStr, nil
	}
	return row, fmt.Sprintln(head, tail, -7, row.Copies)
}
