// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// RelationalSpec returns the Spec of an operator behind a SQL view.
func RelationalSpec(plan *model.Relational, newMachine func() Machine) Spec {
	return Spec{
		New: newMachine, EventTime: plan.EventTime, Lateness: plan.Lateness, DefersWrites: true,
		Idle: origin.Idleness{Timeout: model.DefaultIdleTimeout, AwaitTimers: true},
	}
}

// Weights has the weight of each row of a batch. It is nil for append-only input.
type Weights []int64

// At returns the weight of a row.
func (w Weights) At(row int) int64 {
	if w == nil {
		return 1
	}
	return w[row]
}

// Split returns the columns of schema.Values and the weights. Both are borrowed from the batch.
func (in *Input) Split(schema model.RowSchema) ([]arrow.Array, Weights) {
	columns := in.Batch.Record.Columns()
	if !schema.Weighted() {
		return columns, nil
	}
	at := schema.Weight
	return slices.Concat(columns[:at], columns[at+1:]), columns[at].(*array.Int64).Int64Values()
}

// Times returns the nanoseconds of a DATETIME column. The values of null rows are unspecified.
func Times(column arrow.Array) []int64 { return arrow.GetValues[int64](column.Data(), 1) }

// ShortenKey replaces key[from:], a key of rowcodec that is only compared for equality, by a digest if it
// exceeds keyed.LongKeyBytes. It works in place. No result is a prefix of another.
func ShortenKey(key []byte, from int) []byte {
	if len(key)-from <= keyed.LongKeyBytes {
		return key
	}
	digest := sha256.Sum256(key[from:])
	return append(append(key[:from], digestMark), digest[:]...)
}

// digestMark precedes the digest of ShortenKey. No key of rowcodec starts with it.
const digestMark = 0xff

// IsShortened reports whether ShortenKey has replaced a key by its digest.
func IsShortened(key []byte) bool { return len(key) > 0 && key[0] == digestMark }

// TruncateKey is like ShortenKey, but keeps the order of keys that differ within keyed.LongKeyBytes.
func TruncateKey(key []byte, from int) []byte {
	end := from + keyed.LongKeyBytes
	if len(key) <= end {
		return key
	}
	digest := sha256.Sum256(key[end:])
	return append(key[:end], digest[:]...)
}

// TimeKeySize is the number of bytes that AppendTimeKey appends.
const TimeKeySize = 8

// AppendTimeKey appends a time in a form that sorts by bytes.
func AppendTimeKey(key []byte, ns int64) []byte {
	return binary.BigEndian.AppendUint64(key, uint64(ns)^1<<63)
}

// PrefixEnd turns prefix, in place, into the least key after all that start with it. It returns nil if
// there is none, which Scan takes as an open bound.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		prefix[i]++
		if prefix[i] != 0 {
			return prefix[:i+1]
		}
	}
	return nil
}

// ResumeTimer returns a timer that is due at once. It fires before the machine gets more input, also
// after a restart, but after the EventTime timers that are due.
func ResumeTimer(b keyed.Branch) keyed.Timer {
	return keyed.Timer{Clock: keyed.DomainTime, At: math.MinInt64, Branch: b}
}

// Suspend sets the ResumeTimer of a branch whose work did not fit in the step.
func (s *Step) Suspend(b keyed.Branch) {
	s.State.SetTimer(ResumeTimer(b))
	s.Again = true
}

// Scan is State.Scan without the allocations that passing a closure through an interface costs.
// State must be a *keyed.Tables.
func (s *Step) Scan(
	b keyed.Branch, t keyed.Table, from, to []byte, descending bool, yield func(subkey, value []byte) bool,
) {
	s.State.(*keyed.Tables).Scan(b, t, from, to, descending, yield)
}

// Refuse rejects rows that a redelivery would not help. It takes ownership of failures, which may be
// empty or unsorted.
func (s *Step) Refuse(failures []runtime.Failure) {
	if len(failures) > 0 {
		slices.SortFunc(failures, func(a, b runtime.Failure) int { return cmp.Compare(a.Row, b.Row) })
		s.Rejections = append(s.Rejections, Rejection{Failures: failures, Permanent: true})
	}
}
