// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// closeTimeout bounds the wait for a sink to close.
const closeTimeout = 10 * time.Second

// A repairSink is a blocking session with the target of an emitter. It is unusable after an error.
type repairSink struct {
	session connector.SinkSession
	schema  *arrow.Schema
	stages  bool
	// opened and answered receive the events of the session, and lost ends with its first failure.
	opened   chan connector.SinkStatus
	answered chan []connector.SinkAnswer
	lost     context.Context
	fail     context.CancelCauseFunc

	attempt, nextID uint64
	// rejected counts the rows that the target has refused.
	rejected uint64
}

// openRepairSink waits until the sink is open. ctx bounds all its calls. The caller closes it.
func openRepairSink(ctx context.Context, sinks connector.Sinks, e *model.Emitter, mayCreate bool) (*repairSink, error) {
	plan := connector.SinkPlan{
		Emitter: e.Ref, ID: "repair/" + string(e.Ref.Domain) + "/" + string(e.Ref.Name),
		Kind: e.Sink.Kind, Client: e.Client.Config, Options: e.Sink.Options, Values: e.Sink.Values,
		Mode: e.Sink.Mode, Window: e.Sink.Window, AckTimeout: e.Sink.AckTimeout,
		Pool: "repair " + e.Client.Ref.String() + " " + e.Client.Fingerprint.String(), PoolMax: concurrentTables,
		Target: e.Sink.Target, Written: func() bool { return !mayCreate },
	}
	if plan.Target.Rekeyed { // it must delete the old rows, which are null in a new column of the key
		plan.Values = slices.Clone(plan.Values)
		for i := range plan.Target.Columns {
			plan.Values[i].Optional = true
		}
	}
	s := &repairSink{
		schema: plan.Schema(), opened: make(chan connector.SinkStatus, 1), answered: make(chan []connector.SinkAnswer, 1),
	}
	s.lost, s.fail = context.WithCancelCause(ctx)
	var err error
	s.session, err = sinks.OpenSink(ctx, plan, s)
	if err != nil {
		s.fail(err)
		return nil, err
	}
	select {
	case status := <-s.opened:
		s.stages = status.Stages
		return s, nil
	case <-s.lost.Done():
		s.close()
		return nil, context.Cause(s.lost)
	}
}

func (s *repairSink) close() {
	s.fail(nil)
	ctx, cancel := osclock.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = s.session.Close(ctx) // all that counts as written is committed
}

// SinkState implements connector.SinkEvents.
func (s *repairSink) SinkState(status connector.SinkStatus) {
	switch {
	case status.State == connector.Lost, status.State == connector.Failed:
		s.fail(errors.New(status.Detail))
	case status.State == connector.Open && len(s.opened) == 0:
		s.opened <- status
	}
}

// SinkAnswered implements connector.SinkEvents.
func (s *repairSink) SinkAnswered(_ uint64, answers []connector.SinkAnswer, failure error) {
	if failure != nil {
		s.fail(failure)
		return
	}
	s.answered <- answers // only one attempt is in flight
}

func (s *repairSink) awaitAnswers() ([]connector.SinkAnswer, error) {
	select {
	case answers := <-s.answered:
		return answers, nil
	case <-s.lost.Done():
		return nil, context.Cause(s.lost)
	}
}

// publish upserts or deletes rows of the stored table.
func (s *repairSink) publish(columns []arrow.Array, deleted bool) error {
	// A sink takes no WIDE_DATETIME.
	columns = slices.Clone(columns)
	for i, column := range columns {
		const firstColumn = 2 // see record
		field := s.schema.Field(firstColumn + i)
		if types.IsWide(column.DataType()) && field.Type.ID() == arrow.STRING {
			columns[i] = timestampTexts(column.(*array.Timestamp))
			continue
		}
		converted, distant := expr.ConvertDates(column.Data(), field.Type, memory.DefaultAllocator)
		if len(distant) > 0 {
			return errors.New("column " + field.Name + " has a time outside the years 1678 to 2261, which the sink cannot take")
		}
		columns[i] = converted
	}

	retry := osclock.FixedBackoff(pollInterval)
	for columns[0].Len() > 0 {
		first := s.nextID
		s.attempt++
		s.session.Publish(s.attempt, s.record(columns, deleted))
		answers, err := s.awaitAnswers()
		if err != nil {
			return err
		}
		// The rows from the first unanswered one on are offered again, which is harmless.
		next := first
		for _, a := range answers {
			if a.FirstID != next {
				break
			}
			next = a.LastID + 1
			if a.Rejected != "" {
				s.rejected += next - a.FirstID
			}
		}
		if next == first {
			_ = osclock.Wait(s.lost, retry.Next()) // the next attempt reports a failure
		}
		columns = slices.Clone(columns)
		for i, column := range columns {
			columns[i] = array.NewSlice(column, int64(next-first), int64(column.Len()))
		}
	}
	return nil
}

// timestampTexts converts a WIDE_DATETIME column as the emitter does; see defaults.TimestampAsText.
func timestampTexts(times *array.Timestamp) arrow.Array {
	texts := array.NewStringBuilder(memory.DefaultAllocator)
	for row, t := range times.Values() {
		if times.IsNull(row) {
			texts.AppendNull()
		} else {
			texts.Append(string(temporal.Timestamp(t).Append(nil)))
		}
	}
	return texts.NewArray()
}

// record adds new ids, empty payloads and descriptor.DeletedValue to the columns of the table.
func (s *repairSink) record(columns []arrow.Array, deleted bool) arrow.RecordBatch {
	alloc, rows := memory.DefaultAllocator, columns[0].Len()
	ids, deletes := array.NewUint64Builder(alloc), array.NewBooleanBuilder(alloc)
	payloads := array.NewBinaryBuilder(alloc, arrow.BinaryTypes.Binary)
	for range rows {
		ids.Append(s.nextID)
		s.nextID++
		payloads.AppendEmptyValue()
		deletes.Append(deleted)
	}
	all := slices.Concat([]arrow.Array{ids.NewArray(), payloads.NewArray()}, columns, []arrow.Array{deletes.NewArray()})
	return array.NewRecordBatch(s.schema, all, int64(rows))
}

func (s *repairSink) commit() error {
	if !s.stages {
		return nil
	}
	s.attempt++
	s.session.(connector.SinkCommitter).Commit(s.attempt)
	_, err := s.awaitAnswers()
	return err
}
