// SPDX-License-Identifier: Apache-2.0

package database

import (
	"context"
	"errors"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Alteration changes the columns of a sink's table before its first write. That can rewrite the table
// and outlast many attempts, so it has a goroutine of its own. A nil *Alteration has nothing to do.
type Alteration struct {
	run  func(context.Context) error
	stop context.CancelFunc // nil until run has started
	done chan struct{}
	err  error // valid once done is closed
}

// HasFormerTypes reports whether a target, which may be nil, could need an alteration.
func HasFormerTypes(t *descriptor.TargetTable) bool {
	return t != nil && slices.ContainsFunc(t.Columns, func(c descriptor.TargetColumn) bool { return len(c.FormerTypes) > 0 })
}

// NewAlteration returns an alteration that calls run once. The sink must call Close.
func NewAlteration(run func(context.Context) error) *Alteration {
	return &Alteration{run: run, done: make(chan struct{})}
}

// Wait starts the alteration if necessary, and returns its result. If ctx ends first, it returns an
// error, and the alteration continues.
func (a *Alteration) Wait(ctx context.Context) error {
	if a == nil {
		return nil
	}
	if a.stop == nil {
		lifetime, stop := context.WithCancel(context.Background())
		a.stop = stop
		go func() {
			defer close(a.done)
			a.err = a.run(lifetime)
		}()
	}
	select {
	case <-a.done:
		return a.err
	case <-ctx.Done():
		return errors.New("waiting for ALTER TABLE, which gives a column the new type of its source")
	}
}

// Close cancels the alteration, and waits for its end.
func (a *Alteration) Close() {
	if a != nil && a.stop != nil {
		a.stop()
		<-a.done
	}
}
