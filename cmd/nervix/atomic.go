// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/session/script"
)

// notAtomic returns the statements that --atomic does not allow.
func notAtomic(src *source) []defect {
	return defectsOf(script.CheckAtomic(src.statements, "--atomic"))
}

// atomic runs all statements in one transaction and returns the exit code. Results are printed at the
// end, because a queued statement has no effect yet.
func (b *batch) atomic(ctx context.Context) int {
	t := b.script(ctx).Atomic()
	code := b.resultOf(t.End).exit
	for _, r := range t.Results {
		if err := b.print.result(b.source, b.resultOf(r)); err != nil {
			b.print.notef("standard output: %v", err)
			return worse(code, exitFailed)
		}
	}
	if t.End.Completed() {
		b.print.end(t.End.Text)
	} else if t.Partial {
		b.print.notef("%s", t.End.Diagnostics[0].Message)
	}
	b.stopped(len(t.Results))
	return code
}

// withoutDoubt converts the error of a request that has no effect without COMMIT: a lost response leaves
// nothing uncertain.
func withoutDoubt(err error) error {
	if !errors.Is(err, client.ErrUncertain) {
		return err
	}
	if e, ok := errors.AsType[*client.Error](err); ok {
		return &client.Error{
			Kind: client.ErrConnect, Reference: e.Reference, Detail: "no response before COMMIT; nothing was applied",
		}
	}
	return client.ErrConnect
}

// placeless removes the positions from the diagnostics of a statement that is not in the input.
func placeless(out client.Outcome) client.Outcome {
	out.Diagnostics = script.Unlocated(out.Diagnostics)
	return out
}
