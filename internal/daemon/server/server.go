// SPDX-License-Identifier: Apache-2.0

// Package server runs a node as a long-lived process, and handles the credentials that an
// administrator supplies or resets.
package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/process"
)

// Run opens a node, prints its ready line, and serves until a signal or a failure. It exits the
// process if stopping takes longer than shutdownTimeout.
func Run(o daemon.Options, shutdownTimeout time.Duration) error {
	log := o.Log
	process.WarnOwner(o.Data, log)
	signalled, stop := process.StopSignals()
	defer stop()
	ctx, beginStop := context.WithCancel(signalled)
	defer beginStop()
	entering, release := process.GuardStop(ctx, shutdownTimeout, log)
	defer release()
	opening := ctx
	if o.Link == "" { // a start that waits for nobody is finished first
		opening = context.WithoutCancel(ctx)
	}
	n, err := daemon.Open(opening, o)
	if err != nil && ctx.Err() != nil && o.Link != "" {
		log.Info("stopped before it was ready")
		return nil
	}
	if err != nil {
		return err
	}
	at, err := n.Listen()
	if err != nil {
		return errors.Join(err, n.Close())
	}
	fmt.Printf("nervixd ready node=%s %s\n", n.Engine().NodeName(), at)
	failure := n.Wait(ctx)
	beginStop()
	if n.Err() == nil {
		log.Info("stopping: draining the rows in flight", "timeout", o.DrainTimeout.String())
	}
	if err := cmp.Or(failure, n.Stop(o.DrainTimeout, entering)); err != nil {
		return err
	}
	log.Info("stopped")
	return nil
}
