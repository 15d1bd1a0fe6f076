// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// Wait blocks until a listening node should be stopped. It returns nil when ctx ends, or an error
// if the store or a listener fails.
func (n *Node) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-n.store.Failed():
		n.options.Log.Error("the durable store failed; shutting down") // the store has logged why
		return n.Err()
	case <-n.listeners.sessions.Ended():
		return errors.New("the socket of --session-listen has failed; restart the node")
	case <-n.endpoints.secure.Ended():
		return errors.New("the socket of --https-listen has failed; restart the node")
	case <-n.endpoints.plain.Ended():
		return errors.New("the socket of --http-listen has failed; restart the node")
	case <-n.health.Ended():
		return errors.New("the socket of --admin-listen has failed; restart the node")
	}
}

// Stop shuts the node down in three phases and logs the outcome of each. It calls entering with the
// name of each phase. drain is the timeout of the second phase; work that is abandoned stays at its
// source and is not an error. An overall timeout is up to the caller, because only the caller can
// end the process.
func (n *Node) Stop(drain time.Duration, entering func(phase string)) (err error) {
	phase := func(name, failure string, run func() (completed bool)) {
		entering(name)
		began, outcome := osclock.Mono(), "completed"
		if !run() {
			outcome = failure
		}
		n.options.Log.Info("shutdown phase finished", "phase", name, "outcome", outcome,
			"took", osclock.Mono().Sub(began).Round(time.Millisecond).String())
	}
	phase("admission", "", func() bool {
		if n.listeners != nil {
			n.listeners.drain()
		}
		return true
	})
	// Nothing settles on a failed store, and the others take over only once this node is gone.
	phase("drain", "abandoned", func() bool { return n.store.Err() == nil && n.Drain(drain) })
	phase("teardown", "forced", func() bool {
		err = cmp.Or(n.Err(), n.Close()) // what else fails after the store follows from it
		return err == nil
	})
	return err
}

// Drain hands over the domains that another node can take, stops the intake of the rest, and lets admitted rows and commands settle. It says
// whether all did in time. Positions that settled are durable when it returns. Clocks, link and replication work throughout.
func (n *Node) Drain(timeout time.Duration) (completed bool) {
	log := n.options.Log
	n.endpoints.router.Drain()
	ctx, cancel := osclock.WithTimeout(context.Background(), timeout)
	defer cancel()
	moving, moved := osclock.WithTimeout(ctx, timeout/3*2) // a move that hangs leaves time for the domains that stay
	defer moved()
	if err := n.handOver(moving); err != nil {
		log.Warn("some domains could not be moved to other nodes; draining them here", "error", err)
	}
	n.engine.Retire()
	unsettled := n.engine.Drain(ctx)
	for _, domain := range unsettled {
		log.Warn("the drain ran out of time; unacknowledged rows will be redelivered if their source supports it",
			"domain", domain, "outstanding", n.engine.Outstanding(domain))
	}
	commands := n.control.AwaitAdmitted(ctx)
	if commands > 0 {
		log.Warn("interrupting commands; committed changes will be completed later", "commands", commands)
	}
	n.leave(ctx)
	return len(unsettled) == 0 && commands == 0
}
