// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/internal/cli"
)

// followed is the session of a run that follows a clock.
type followed interface {
	AttachDomainClock(ctx context.Context, domain string) (client.DomainClock, error)
	DetachDomainClock(ctx context.Context, domain string) error
	NextClockEvent(ctx context.Context) (client.ClockEvent, error)
}

// ClockOptions are the flags of domain-clock.
type ClockOptions struct {
	Duration time.Duration // zero for no limit
	Follow   bool          // false prints only the current state
}

// FollowClock prints the clock events of the selected domain until ctx ends or the domain is dropped.
func FollowClock(ctx context.Context, t cli.Terminal, o cli.Options, own ClockOptions) error {
	c, err := cli.Connect(ctx, t, o)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	f := &clockFollower{
		session: c, domain: strings.ToLower(o.Domain), options: own,
		lines: clockLinesTo(t.Out, o.Format), note: t.Notef,
	}
	return f.run(ctx)
}

// Timeouts and delays of domain-clock.
const (
	// reconnectTimeout bounds the time spent reconnecting a lost session.
	reconnectTimeout = 2 * time.Minute
	// The delays between attempts to reconnect.
	minReconnectDelay = 250 * time.Millisecond
	MaxReconnectDelay = 2 * time.Second
	// detachTimeout bounds the detach at the end.
	detachTimeout = 5 * time.Second
)

// clockFollower is one run of domain-clock.
type clockFollower struct {
	session followed
	domain  string
	options ClockOptions
	lines   clockLines
	note    func(format string, args ...any)
}

// run attaches, prints events, and detaches at the end unless the node ended the attachment.
func (f *clockFollower) run(ctx context.Context) error {
	clock, err := f.session.AttachDomainClock(ctx, f.domain)
	switch {
	case ctx.Err() != nil:
		return f.leave()
	case err != nil:
		return cli.SessionExit(err)
	}
	if err := f.lines.attached(clock.Observed); err != nil {
		return errors.Join(err, f.leave())
	}
	if !f.options.Follow {
		return f.leave()
	}
	if f.options.Duration > 0 {
		var stop context.CancelFunc
		ctx, stop = osclock.WithTimeout(ctx, f.options.Duration)
		defer stop()
	}
	return f.follow(ctx)
}

// follow prints events until an end condition holds. It reconnects a lost session for a while.
func (f *clockFollower) follow(ctx context.Context) error {
	lost := outage{}
	for {
		e, err := f.session.NextClockEvent(ctx)
		switch {
		case ctx.Err() != nil:
			return f.leave()
		case err != nil:
			if gaveUp := lost.again(ctx, err, f.note); gaveUp != nil {
				return gaveUp
			}
			continue
		}
		if e.Kind != client.ClockInterrupted {
			lost = outage{}
		}
		if err := f.lines.event(e); err != nil {
			return errors.Join(err, f.leave())
		}
		if e.Kind == client.ClockEnded {
			return nil
		}
	}
}

// leave detaches before the session ends. An error is printed but does not fail the command, because
// closing the session also detaches.
func (f *clockFollower) leave() error {
	ctx, stop := osclock.WithTimeout(context.Background(), detachTimeout)
	defer stop()
	if err := f.session.DetachDomainClock(ctx, f.domain); err != nil && !errors.Is(err, client.ErrClockNotAttached) {
		f.note("the clock could not be detached; closing the session will detach it: %v", err)
	}
	return nil
}

// outage is a session that is lost and not yet replaced.
type outage struct {
	since   vtime.Mono
	lasting bool
	retry   osclock.Backoff
}

// again waits before the next attempt. An error ends the run.
func (o *outage) again(ctx context.Context, err error, note func(format string, args ...any)) error {
	if !errors.Is(err, client.ErrConnect) {
		return cli.SessionExit(err)
	}
	now := osclock.Mono()
	if !o.lasting {
		*o = outage{since: now, lasting: true, retry: osclock.Backoff{Min: minReconnectDelay, Max: MaxReconnectDelay}}
		note("the session is lost and could not be resumed yet, trying for %v: %v", reconnectTimeout, err)
	}
	if now.Sub(o.since) > reconnectTimeout {
		return cli.Exitf(cli.ExitConnect, "the session is lost and could not be resumed: %v\n  hint: %s",
			err, fault.Lookup(fault.CLIUnreachable).Hint)
	}
	_ = osclock.Wait(ctx, o.retry.Next())
	return nil
}
