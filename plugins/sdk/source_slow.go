// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"cmp"
	"context"
	"fmt"
	"time"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// slowAcknowledgement is how long Acknowledge may take before the source counts as failing.
const slowAcknowledgement = 5 * time.Second

// acknowledge calls Acknowledge, and reports a transient failure while that is overdue. A source that
// waits for its server there cannot report one itself, and the host would take it for idle and expire state.
func (c *sourceChannel) acknowledge(ctx context.Context, position []byte) (err error) {
	// The timer's goroutine owns the batch from its start until it closes reported.
	reported := make(chan struct{})
	timer := time.AfterFunc(slowAcknowledgement, func() {
		defer close(reported)
		reason := fmt.Sprintf("the server has not accepted an acknowledgement for %v", slowAcknowledgement)
		_ = c.sendTransient(reason) // the next write fails too
	})
	var overdue bool
	func() {
		// Acknowledge may panic, and the timer must not outlive the batch.
		defer func() {
			overdue = !timer.Stop()
			if overdue {
				<-reported
			}
		}()
		err = c.source.(Acknowledger).Acknowledge(ctx, position)
	}()
	if err != nil || !overdue {
		return err
	}
	return c.sendTransient(cmp.Or(c.batch.status.pollError, c.batch.status.transient))
}

// sendTransient replaces the transient failure that the host shows, outside a batch.
func (c *sourceChannel) sendTransient(reason string) error {
	status := &c.batch.status
	if !status.extended {
		return nil
	}
	var n pluginv1.Notice
	status.describeTransient(&n, reason)
	return c.sendNotices(&n)
}
