// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	attemptRecords = 50
	largeBytes     = 256 << 10
	retryInterval  = 100 * time.Millisecond
)

// defaultValues make the VALUES of a request usable without configuration. Other columns get the id of
// the run, which as a key keeps all records in one partition.
var defaultValues = map[string]string{"method": "POST", "path": "/"}

// sink stands in for an emitter. A record's number is also its payload id.
type sink struct {
	*subject
	plan      connector.SinkPlan
	session   connector.SinkSession
	inbox     inbox
	status    connector.SinkStatus
	trouble   string
	attempt   uint64
	next      int   // the number of the next record
	delivered []int // in order
	retried   bool  // some record was offered twice
	output    string
	// bad has the records that contain Config.Reject, and whether each has been rejected.
	bad map[int]bool
	// changes is nil unless the sink is open for upserts. It has the records that are no inserts.
	changes map[int]change
	// beforeRetry, if set, runs once, after an attempt that left records unanswered.
	beforeRetry func() error

	// exactlyOnce is set by the first check of tokens. token is then the last one committed, and
	// firstExact the number of the first record.
	exactlyOnce bool
	token       string
	firstExact  int
}

func (s *sink) checks() []check {
	checks := []check{
		{"sink.write", "delivered records arrive once and in order", "P-039", s.checkWrite},
		{"sink.large", "a record of 256 KiB arrives whole or is rejected", "P-055", s.checkLarge},
		{"sink.durable", "a record reported as delivered has left the process", "P-039", s.checkDurable},
		{"sink.crash", "after SIGKILL, writing continues and earlier records remain", "P-041", s.checkCrash},
	}
	return slices.Concat(slices.Insert(checks, 2, s.faultChecks()...), s.changeChecks(), s.tokenChecks())
}

func (s *sink) checkWrite(ctx context.Context) error {
	if err := s.open(ctx); err != nil {
		return err
	}
	for _, records := range []int{1, attemptRecords, attemptRecords} {
		if err := s.write(ctx, records, "gr\u00fc\u00df dich"); err != nil {
			return err
		}
	}
	if err := s.awaitOutput(ctx); err != nil {
		return err
	}
	if got := s.numbers(s.output); !s.retried && len(got) > len(s.delivered) {
		return fmt.Errorf("%d records arrived for %d written", len(got), len(s.delivered))
	} else if !s.retried && !slices.IsSorted(got) {
		return errors.New("read prints them in another order")
	}
	return nil
}

func (s *sink) checkLarge(ctx context.Context) error {
	text := strings.Repeat("0123456789abcdef", largeBytes/16)
	if err := s.write(ctx, 1, text); errors.Is(err, errRejected) {
		return nil
	} else if err := cmp.Or(err, s.awaitOutput(ctx)); err != nil {
		return err
	}
	if !strings.Contains(s.output, text) {
		return errors.New("it arrived truncated or changed")
	}
	return nil
}

// checkDurable freezes the connector as soon as it has answered, so that it cannot flush afterwards.
func (s *sink) checkDurable(ctx context.Context) error {
	if err := s.write(ctx, attemptRecords, "durable"); err != nil {
		return err
	}
	if err := s.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	err := s.awaitOutput(ctx)
	_ = s.signal(syscall.SIGKILL) // the supervisor may have done so already
	s.status = connector.SinkStatus{}
	return err
}

func (s *sink) checkCrash(ctx context.Context) error {
	if err := s.write(ctx, attemptRecords, "restarted"); err != nil {
		return err
	}
	if err := s.close(ctx); err != nil {
		return err
	}
	return s.awaitOutput(ctx)
}

func (s *sink) open(ctx context.Context) (err error) {
	expected := s.token
	s.status = connector.SinkStatus{}
	s.plan = connector.SinkPlan{
		Emitter: ident.Ref{Domain: "verify", Kind: ident.KindEmitter, Name: "sink"}, ID: s.id,
		Kind: s.Kind, Client: s.Client, Options: s.Sink, Format: lineFormat,
		ExactlyOnce: s.exactlyOnce, ExpectedToken: func() string { return expected },
	}
	side, _ := s.descriptor.Side(true)
	if s.plan.Mode = side.Modes[0]; s.plan.Mode == descriptor.AckParallel {
		s.plan.Window, s.plan.AckTimeout = 1000, 30*time.Second
	}
	columns := s.descriptor.Sink.Values
	if s.descriptor.Sink.AnyValues {
		columns, s.plan.Format.Name = []descriptor.Column{{Name: "payload", Type: descriptor.ColumnString}}, ""
		if s.Key != "" {
			columns = append(columns, descriptor.Column{Name: s.Key, Type: descriptor.ColumnString})
		}
	}
	for _, c := range columns {
		if base, optional := c.Base(); base == descriptor.ColumnString {
			s.plan.Values = append(s.plan.Values, types.Field{Name: ident.Name(c.Name), Type: types.Of(types.String)})
		} else if !optional {
			return fmt.Errorf("only STRING values can be supplied, but %s is %s", c.Name, base)
		}
	}
	if s.changes != nil {
		s.plan.Options = s.upsertOptions()
		s.plan.Values = append(s.plan.Values, types.Field{Name: descriptor.DeletedValue, Type: types.Of(types.Bool)})
	}
	s.inbox = newInbox()
	s.session, err = s.host.OpenSink(ctx, s.plan, sinkEvents{s.inbox})
	return err
}

func (s *sink) close(ctx context.Context) error {
	session := s.session
	if s.session = nil; session == nil {
		return nil
	}
	close(s.inbox.closed)
	return session.Close(ctx)
}

var errRejected = errors.New("a record was rejected")

// write offers new records until each has an answer, as an emitter does.
func (s *sink) write(ctx context.Context, records int, text string) error {
	unanswered := s.newRecords(records)
	retry := osclock.FixedBackoff(retryInterval)
	for first := true; len(unanswered) > 0; first = false {
		if !first {
			s.retried = true
			if hook := s.beforeRetry; hook != nil {
				s.beforeRetry = nil
				if err := hook(); err != nil {
					return err
				}
			}
			_ = osclock.Wait(ctx, retry.Next()) // receive reports the timeout
		}
		if err := s.awaitOpen(ctx); err != nil {
			return err
		}
		batch := s.batch(unanswered, text)
		answers, err := s.try(ctx, func() { s.session.Publish(s.attempt, batch) })
		batch.Release()
		if err == nil && s.status.Stages {
			var commit answerEvent
			if commit, err = s.try(ctx, func() { s.session.(connector.SinkCommitter).Commit(s.attempt) }); commit.failure != nil {
				answers.list = nil
			}
		}
		if err != nil {
			return err
		}
		unanswered, err = s.applyAnswers(unanswered, answers.list)
		if err != nil {
			return err
		}
	}
	s.markDelivered(records)
	return nil
}

func (s *sink) newRecords(count int) (numbers []int) {
	for range count {
		numbers = append(numbers, s.next)
		s.next++
	}
	return numbers
}

// markDelivered notes that the last records must arrive, unless they were rejected.
func (s *sink) markDelivered(records int) {
	for n := s.next - records; n < s.next; n++ {
		if !s.bad[n] {
			s.delivered = append(s.delivered, n)
		}
	}
}

// applyAnswers returns the records that remain unanswered. It fails if a good record was rejected.
func (s *sink) applyAnswers(unanswered []int, answers []connector.SinkAnswer) ([]int, error) {
	for _, a := range answers {
		if _, bad := s.bad[int(a.FirstID)]; bad && a.Rejected != "" && a.FirstID == a.LastID {
			s.bad[int(a.FirstID)] = true
		} else if a.Rejected != "" {
			return nil, fmt.Errorf("%w: %s", errRejected, a.Rejected)
		}
		unanswered = slices.DeleteFunc(unanswered, func(n int) bool {
			return a.FirstID <= uint64(n) && uint64(n) <= a.LastID
		})
	}
	return unanswered, nil
}

func (s *sink) awaitOpen(ctx context.Context) error {
	for s.status.State != connector.Open {
		if _, err := s.receive(ctx); err != nil {
			return err
		}
	}
	return nil
}

// try starts an attempt and waits for its answer or the end of the epoch.
func (s *sink) try(ctx context.Context, start func()) (answerEvent, error) {
	s.attempt++
	for start(); s.status.State == connector.Open; {
		if answer, err := s.receive(ctx); err != nil || answer.attempt == s.attempt {
			return answer, err
		}
	}
	return answerEvent{failure: errors.New(s.trouble)}, nil
}

// receive handles one event of the session, and returns it if it is an answer.
func (s *sink) receive(ctx context.Context) (answerEvent, error) {
	event, err := s.inbox.take(ctx, s.trouble)
	switch e := event.(type) {
	case connector.SinkStatus:
		if s.status, s.trouble = e, cmp.Or(e.Detail, s.trouble); e.State == connector.Failed {
			err = errors.New(e.Detail)
		}
	case answerEvent:
		if e.failure != nil {
			s.trouble = e.failure.Error()
		}
		return e, nil
	}
	return answerEvent{}, err
}

func (s *sink) batch(numbers []int, text string) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, s.plan.Schema())
	defer b.Release()
	for _, n := range numbers {
		payload, value := s.record(n, text), ""
		if _, bad := s.bad[n]; bad {
			payload = s.record(n, s.Reject)
		}
		if s.descriptor.Sink.AnyValues {
			payload, value = "", payload
		}
		b.Field(connector.SinkID).(*array.Uint64Builder).Append(uint64(n))
		b.Field(connector.SinkPayload).(*array.BinaryBuilder).AppendString(payload)
		for i, f := range s.plan.Values {
			name, column := string(f.Name), b.Field(connector.SinkValues+i)
			switch {
			case name == descriptor.DeletedValue:
				column.(*array.BooleanBuilder).Append(s.changes[n].deletes)
			case name == s.Key && s.descriptor.Sink.AnyValues:
				column.(*array.StringBuilder).Append(s.keyOf(n))
			default:
				column.(*array.StringBuilder).Append(cmp.Or(value, s.Values[name], defaultValues[name], s.id))
			}
		}
	}
	return b.NewRecordBatch()
}

// awaitOutput runs the read command until it prints every delivered record.
func (s *sink) awaitOutput(ctx context.Context) (problem error) {
	for range osclock.Attempts(ctx, retryInterval) {
		output, err := s.Read.run(ctx, "")
		arrived := s.numbers(output)
		missing := slices.DeleteFunc(slices.Clone(s.delivered), func(n int) bool { return slices.Contains(arrived, n) })
		switch {
		case err == nil && len(missing) == 0:
			s.output = output
			return nil
		case err == nil:
			problem = fmt.Errorf("read does not print %d of the %d records reported as delivered", len(missing), len(s.delivered))
		case problem == nil || ctx.Err() == nil:
			problem = fmt.Errorf("read: %w", err)
		}
	}
	return problem
}

type answerEvent struct {
	attempt uint64
	list    []connector.SinkAnswer
	failure error
}

// sinkEvents implements connector.SinkEvents.
type sinkEvents struct{ inbox }

func (e sinkEvents) SinkState(s connector.SinkStatus) { e.put(s) }

func (e sinkEvents) SinkAnswered(attempt uint64, answers []connector.SinkAnswer, failure error) {
	e.put(answerEvent{attempt, slices.Clone(answers), failure})
}
