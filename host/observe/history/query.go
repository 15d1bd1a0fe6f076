// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// A Query selects a part of the history.
type Query struct {
	Subjects []Subject
	// Step is the time that each value covers: a multiple of Interval that divides Retention.
	Step time.Duration
	// Events asks for all events.
	Events bool
}

// A Result is the response to a Query.
type Result struct {
	// Series has an element for each subject. They cover the Retention before End.
	Series []Series
	End    time.Time
	Events []Event // oldest first
	// Usage has the nodes that responded to the last sample. It must not be modified.
	Usage map[ident.Node]Usage
}

// Query reads the history of this node if it is a voter, and otherwise that of the first voter that
// responds. The caller checks privileges. The error is that of ctx or has the code control.unavailable.
func (m *Monitor) Query(ctx context.Context, q Query) (Result, error) {
	if isVoter(m.config.States.State(), m.config.Node) {
		return m.queryLocal(ctx, q)
	}
	for _, voter := range m.otherVoters() {
		result, err := queryRequest.Call(ctx, m.config.Network, voter, q)
		if err == nil && len(result.Series) == len(q.Subjects) {
			return result, nil
		}
	}
	return Result{}, fault.New(fault.ControlUnavailable, "", ident.Ref{}, "the voters keep the history, and none responds", nil)
}

func (m *Monitor) queryLocal(ctx context.Context, q Query) (Result, error) {
	select {
	case <-m.recording:
	case <-ctx.Done():
		return Result{}, ctx.Err()
	}
	last := slotOf(nowUTC())
	m.mu.Lock()
	defer m.mu.Unlock()
	result := Result{End: time.Unix(0, last*int64(Interval)).UTC(), Usage: m.usage}
	for _, subject := range q.Subjects {
		result.Series = append(result.Series, m.store.series(subject, last, max(1, int64(q.Step/Interval))))
	}
	if q.Events {
		result.Events = slices.Clone(m.store.Events)
	}
	return result, nil
}
