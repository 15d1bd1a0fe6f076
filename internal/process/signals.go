// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// signalDebounce is the time within which repeats of a signal count as one request. timeout(1) signals
// both its child and the process group.
const signalDebounce = 200 * time.Millisecond

// StopSignals returns a context that is canceled by the first SIGTERM, SIGINT or SIGHUP. A later
// SIGTERM or SIGINT exits immediately. It also keeps SIGPIPE from killing the process.
func StopSignals() (context.Context, func()) {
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
		var first os.Signal
		select {
		case first = <-signals:
		case first = <-hangUps:
		case <-done:
			return
		}
		debounce := osclock.After(signalDebounce)
		cancel()
		if awaitSignal(signals, first, debounce, done) {
			exitSaying(func() { fmt.Fprintln(Stderr, "nervixd: second signal, exiting at once") })
		}
	}()
	return ctx, func() {
		if ctx.Err() == nil { // otherwise a repeated signal could still kill a process that drained quickly
			signal.Stop(signals)
			signal.Stop(hangUps)
		}
		cancel()
		close(done)
	}
}

// awaitSignal reports whether a signal arrives before done is closed. It ignores repeats of the
// first signal until the debounce deadline.
func awaitSignal(signals <-chan os.Signal, first os.Signal, debounce osclock.Deadline, done <-chan struct{}) bool {
	for {
		select {
		case s := <-signals:
			if s != first || debounce.Left() <= 0 {
				return true
			}
		case <-done:
			return false
		}
	}
}

// GuardStop exits the process if shutdown takes longer than timeout, counted from when stopping is
// done. It takes none of the node's locks and works even if nobody reads the log. entering records
// the current phase; release cancels the guard.
func GuardStop(
	stopping context.Context, timeout time.Duration, log *slog.Logger,
) (entering func(phase string), release func()) {
	var phase atomic.Value
	phase.Store("start")
	guarding, release := context.WithCancel(context.Background())
	context.AfterFunc(stopping, func() {
		if osclock.Wait(guarding, timeout) == nil {
			exitSaying(func() {
				log.Error("--shutdown-timeout has passed; unacknowledged rows will be redelivered",
					"phase", phase.Load(), "outcome", "forced", "timeout", timeout.String())
			})
		}
	})
	return func(name string) { phase.Store(name) }, release
}

// exitSaying ends the process with its last words, also when nobody reads standard error.
func exitSaying(say func()) {
	osclock.AfterFunc(100*time.Millisecond, func() { os.Exit(ExitFailure) })
	say()
	os.Exit(ExitFailure)
}
