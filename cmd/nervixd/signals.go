// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// stopSignals gives a context that the first SIGTERM, SIGINT or SIGHUP ends; a SIGTERM or SIGINT after that exits at once. From here on the
// process also outlives the readers of its output.
func stopSignals() (context.Context, func()) {
	// Caught and not ignored, which connectors would inherit. The write fails instead, and the line is lost.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, cancel := context.WithCancel(context.Background())
	signals, hangUps := make(chan os.Signal, 2), make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signal.Notify(hangUps, syscall.SIGHUP) // apart, because a terminal that closes may send two
	}
	done := make(chan struct{})
	go func() {
		select {
		case <-signals:
		case <-hangUps:
		case <-done:
			return
		}
		cancel()
		select {
		case <-signals:
			exitSaying(func() { fmt.Fprintln(os.Stderr, "nervixd: second signal, exiting at once") })
		case <-done:
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		signal.Stop(hangUps)
		cancel()
		close(done)
	}
}
