// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"context"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

type statementTimeKey struct{}

// WithStatementTime returns a context in which all plans have the current time as their statement_timestamp().
// Otherwise that is the start of each run.
func WithStatementTime(ctx context.Context) context.Context {
	return context.WithValue(ctx, statementTimeKey{}, osclock.UTC().NS())
}

// StatementTime implements expr.WallClock.
func (e *evaluator) StatementTime() int64 {
	if started, ok := e.run.ctx.Value(statementTimeKey{}).(int64); ok {
		return started
	}
	return e.run.startedNS
}

// CurrentTime implements expr.WallClock.
func (*evaluator) CurrentTime() int64 { return osclock.UTC().NS() }
