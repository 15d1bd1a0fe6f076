// SPDX-License-Identifier: Apache-2.0

package window

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/test/kit/require"
)

const declarations = `
CREATE SCHEMA reading (id I64, level F64 OPTIONAL, tag STRING OPTIONAL);
CREATE SCHEMA key (k I64);
CREATE SCHEMA result (n I64, i I64 OPTIONAL, f F64 OPTIONAL, s STRING OPTIONAL);
CREATE BRANCH by_k SCHEMA key TTL 100000d MAX INSTANCES 100000 EVICT LRU;
CREATE RELAY readings SCHEMA reading BRANCHED BY by_k;
CREATE RELAY results SCHEMA result BRANCHED BY by_k;
`

func planOf(t testing.TB, shape, set string) *model.Window {
	t.Helper()
	text := declarations + "CREATE WINDOW PROCESSOR w FROM readings " + shape + " TO results SET " + set + ";"
	return model.Plans[model.Window](nodetest.Graph(t, text))[0]
}

// row is an input row. earlier is the greatest earlier event time of its source partition.
type row struct {
	key           int
	time, earlier int64
	id            int64
	level         *float64
	tag           *string
	// filtered rows are in the batch but not selected.
	filtered bool
}

// rig drives one machine as package stateful does, without goroutines.
type rig struct {
	t       testing.TB
	plan    *model.Window
	store   *keyed.Memory
	form    *batch.KeyForm
	state   *keyed.Tables
	machine stateful.Machine
	keys    map[int]*batch.Key
	step    stateful.Step
	// results has the windows by key, and rejected the operation that rejected each ID.
	results  map[int][]string
	rejected map[int64]string
	discard  bool
}

func newBench(t testing.TB) *runtime.Workbench {
	exec := lanes.New(1)
	t.Cleanup(func() { _ = exec.Close(context.Background()) })
	alloc := memory.NewCheckedAllocator(memory.DefaultAllocator)
	t.Cleanup(func() { alloc.AssertSize(t, 0) })
	return runtime.NewBenches(exec, alloc, nil)[0]
}

func newRig(t testing.TB, bench *runtime.Workbench, plan *model.Window) *rig {
	r := &rig{
		t: t, plan: plan, store: keyed.NewMemory(), form: batch.NewKeyForm(plan.Branch.Ref.Name, plan.Branch.Schema),
		keys: map[int]*batch.Key{}, results: map[int][]string{}, rejected: map[int64]string{},
		step: stateful.Step{Bench: bench, Watermark: math.MinInt64, ResetAt: math.MinInt64, Latest: math.MaxInt64},
	}
	r.restart()
	return r
}

// restart replaces the machine and loads the committed state.
func (r *rig) restart() {
	r.machine = Spec(r.plan).New()
	state, err := keyed.Load(keyed.Config{Layouts: r.machine.Layouts(), Form: r.form, Log: r.store.Open(1)[0]})
	require.NoError(r.t, err)
	r.state, r.step.State = state, state
}

func (r *rig) key(k int) *batch.Key {
	if r.keys[k] == nil {
		b := array.NewInt64Builder(memory.DefaultAllocator)
		b.Append(int64(k))
		columns := []arrow.Array{b.NewArray()}
		r.keys[k] = r.form.Key(string(r.form.AppendText(nil, columns, 0)), columns, 0)
	}
	return r.keys[k]
}

func (r *rig) input(rows []row) *stateful.Input {
	b := array.NewRecordBuilder(memory.DefaultAllocator, r.plan.InputSchema.Arrow())
	in := &stateful.Input{Batch: &batch.Batch{}, Rows: []uint32{}}
	for i, row := range rows {
		b.Field(0).(*array.Int64Builder).Append(row.id)
		if row.level == nil {
			b.Field(1).AppendNull()
		} else {
			b.Field(1).(*array.Float64Builder).Append(*row.level)
		}
		if row.tag == nil {
			b.Field(2).AppendNull()
		} else {
			b.Field(2).(*array.StringBuilder).Append(*row.tag)
		}
		if key := r.key(row.key); i == 0 || rows[i-1].key != row.key {
			in.Batch.Groups = append(in.Batch.Groups, batch.Group{Key: key})
			in.Branches = append(in.Branches, r.state.Open(key))
		}
		in.Batch.Groups[len(in.Branches)-1].End = uint32(i + 1)
		in.Batch.Low = append(in.Batch.Low, row.time)
		if r.plan.EventTime() {
			in.Earlier = append(in.Earlier, row.earlier)
		}
		if !row.filtered {
			in.Rows = append(in.Rows, uint32(i))
		}
	}
	if len(in.Rows) == len(rows) {
		in.Rows = nil
	}
	in.Batch.Record = b.NewRecordBatch()
	return in
}

func (r *rig) apply(in *stateful.Input) {
	r.step.Bench.Begin(in.Batch.Record, in.Batch.Groups, r.step.Now)
	r.machine.Rows(&r.step, in)
	r.step.Bench.End()
}

func (r *rig) feed(rows ...row) {
	r.apply(r.input(rows))
	for _, rejection := range r.step.Rejections {
		for i, f := range rejection.Failures {
			if i > 0 && rejection.Failures[i-1].Row >= f.Row || rejection.Permanent == (f.Operation == OpAggregate) {
				r.t.Fatalf("rejection %+v", rejection)
			}
			r.rejected[rows[f.Row].id] += f.Code + "/" + f.Operation
		}
	}
	r.step.Rejections = nil
	r.fire()
}

// fire fires the timers that are due, and ends the step.
func (r *rig) fire() {
	for clock, until := range []int64{keyed.DomainTime: r.step.Now.NS(), keyed.EventTime: r.step.Watermark} {
		if r.step.Final {
			until = math.MaxInt64
		}
		for keyed.Clock(clock) == keyed.DomainTime || r.plan.EventTime() {
			timer, ok := r.state.PopTimer(keyed.Clock(clock), until)
			if !ok {
				break
			}
			r.machine.Timer(&r.step, timer)
		}
	}
	r.finish()
}

func (r *rig) setWatermark(t int64) { r.step.Watermark = t; r.fire() }
func (r *rig) setNow(t int64)       { r.step.Now = vtime.LogicalFromNS(t); r.fire() }
func (r *rig) final()               { r.step.Final = true; r.fire() }

func (r *rig) evict(k int) {
	if b, ok := r.state.Find(r.key(k)); ok {
		r.machine.Evict(&r.step, b)
		r.state.Drop(b)
		r.finish()
	}
}

func (r *rig) finish() {
	r.machine.Finish(&r.step)
	for _, result := range r.step.Results {
		if !r.discard {
			r.record(result)
		}
		for _, c := range result.Columns[expr.RecordWindow] {
			c.Release()
		}
	}
	r.step.Results = nil
	r.state.Commit(func(err error) {
		require.NoError(r.t, err)
	})
}

// record notes each window as "low high start end partial aggregates...".
func (r *rig) record(result stateful.Result) {
	i := 0
	for _, g := range result.Groups {
		k, _ := strconv.Atoi(strings.Trim(g.Key.Text, `{}":k`))
		for ; i < int(g.End); i++ {
			text := fmt.Sprint(result.Low[i], result.High[i])
			for _, c := range result.Columns[expr.RecordWindow] {
				if times, ok := c.(*array.Timestamp); ok {
					text += " " + strconv.FormatInt(int64(times.Value(i)), 10)
				} else {
					text += " " + c.ValueStr(i)
				}
			}
			r.results[k] = append(r.results[k], text)
		}
	}
	if i != result.Rows {
		r.t.Fatalf("the groups have %d of %d rows", i, result.Rows)
	}
}
