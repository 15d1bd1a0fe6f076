// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"context"
	"errors"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/bounds"
)

// DelayedStart postpones the opening of a finite source with one instance.
type DelayedStart struct {
	// Await returns when the source may be opened, with its arrowcodec.Pushdown.JoinKeys. It fails only
	// if ctx ends.
	Await func(ctx context.Context) (bounds.Condition, error)
	// Fail receives the error that Start would have returned.
	Fail func(error)
}

// startLater opens the source on a goroutine, which stopTurning stops and waits for.
func (in *Ingestor) startLater(delay *DelayedStart) {
	i, done := in.instances[0], make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	i.onLane(func(*lanes.Lane) { i.next.cancel, i.next.done = cancel, done })
	go func() {
		defer close(done)
		defer i.config.Lanes.Contain()
		keys, err := delay.Await(ctx)
		if err != nil {
			return
		}
		i.onLane(func(*lanes.Lane) { i.joinKeys = keys })
		err = in.open(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, errEnded) {
			delay.Fail(err)
		}
	}()
}
