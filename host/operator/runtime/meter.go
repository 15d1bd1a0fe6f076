// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"sync/atomic"

	"github.com/nervix-go/nervix/host/expr"
)

// Meter is the expr.Meter of a workbench.
type Meter interface {
	expr.Meter
	// BeginBatch precedes the evaluations for a new set of rows.
	BeginBatch()
}

// SetMeters creates a meter for each workbench and each later clone. It must precede their first use.
func (b Benches) SetMeters(newMeter func() Meter) {
	for _, w := range b {
		w.setMeter(newMeter)
	}
}

func (w *Workbench) setMeter(newMeter func() Meter) {
	if newMeter != nil {
		w.newMeter, w.meter = newMeter, newMeter()
		w.scratch = expr.NewMeteredScratch(w.meter)
	}
}

func (w *Workbench) beginBatch() {
	if w.meter != nil {
		w.meter.BeginBatch()
	}
}

// Interrupted reports whether the meter has interrupted an evaluation, which ends the execution. Rows have
// then failed without being at fault, so nothing that was computed with the workbench may be stored.
func (w *Workbench) Interrupted() bool { return w.scratch.Interrupted() }

// CloneCancellable is Clone for evaluations that are also interrupted once cancelled is set. That does not end
// the execution. It takes effect between two calls of a WASM function, and only if w has a meter.
func (w *Workbench) CloneCancellable(cancelled *atomic.Bool) *Workbench {
	c := w.Clone()
	if c.meter != nil {
		c.scratch = expr.NewMeteredScratch(cancellableMeter{c.meter, cancelled})
	}
	return c
}

type cancellableMeter struct {
	Meter
	cancelled *atomic.Bool
}

// Continue implements expr.Meter.
func (m cancellableMeter) Continue() bool { return !m.cancelled.Load() && m.Meter.Continue() }
