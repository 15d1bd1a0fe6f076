// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"context"
	"errors"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/session/script"
	"github.com/nervix-go/nervix/internal/cli"
)

// notAtomic returns the statements that --atomic does not allow.
func notAtomic(src *Source) []Defect {
	return defectsOf(script.CheckAtomic(src.Statements, "--atomic"))
}

// atomic runs all statements in one transaction and returns the exit code. Results are printed at the
// end, because a queued statement has no effect yet.
func (b *Batch) atomic(ctx context.Context) int {
	t := b.script(ctx).Atomic()
	code := b.resultOf(t.End).ExitCode
	for _, r := range t.Results {
		if err := b.Printer.Result(b.Source, b.resultOf(r)); err != nil {
			b.Printer.Notef("standard output: %v", err)
			return worse(code, cli.ExitFailed)
		}
	}
	if t.End.Completed() {
		b.Printer.Summary(t.End.Text)
	} else if t.Partial {
		b.Printer.Notef("%s", t.End.Diagnostics[0].Message)
	}
	b.ReportStop(len(t.Results))
	return code
}

// BeforeCommitError converts the error of a request that has no effect without COMMIT: a lost response leaves
// nothing uncertain.
func BeforeCommitError(err error) error {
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

// Unlocated removes the positions from the diagnostics of a statement that is not in the input.
func Unlocated(out client.Outcome) client.Outcome {
	out.Diagnostics = script.Unlocated(out.Diagnostics)
	return out
}
