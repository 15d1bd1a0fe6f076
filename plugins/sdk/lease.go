// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/plugins/wire"
)

// ErrLeaseEnded says that another node may have opened the source or sink.
var ErrLeaseEnded = errors.New("the lease of this node has ended, so another node may have taken its place")

// Lease is the time in which one source or sink of a cluster may work. Its host renews it while a quorum confirms that the node owns the domain.
// When it ends, also because the host is frozen, the context of the call under way ends, Close is called, and nothing else.
type Lease struct {
	until atomic.Int64 // a wire.LeaseEnd
	ctx   context.Context
	end   context.CancelCauseFunc

	calls    sync.Mutex // one call of the source or sink at a time
	called   bool       // Open was
	closeNow func() error
}

// Check reads the clock and gives ErrLeaseEnded from the end of the lease on. Call it immediately before each write that others can see, and keep
// a write below 250 ms. A nil lease never ends. Check may be called from any goroutine.
func (l *Lease) Check() error {
	if l != nil && (wire.LeaseEnd(l.until.Load()).Passed() || l.ended()) {
		l.end(ErrLeaseEnded)
		return ErrLeaseEnded
	}
	return nil
}

func (l *Lease) ended() bool { return errors.Is(context.Cause(l.ctx), ErrLeaseEnded) }

// renew takes the end that the host tells; one in the past revokes.
func (l *Lease) renew(until int64) {
	l.until.Store(until)
	_ = l.Check()
}

// call runs one method of the source or sink, unless the lease has ended.
func (l *Lease) call(ctx context.Context, method func(context.Context) error) error {
	l.calls.Lock()
	defer l.calls.Unlock()
	if err := l.Check(); err != nil {
		return err
	}
	l.called = true
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.ctx, func() { cancel(ErrLeaseEnded) })()
	err := method(ctx)
	if err != nil && l.ended() {
		return ErrLeaseEnded // never definitive, whatever the connector made of it
	}
	return err
}

// close closes the source or sink once, behind the call under way.
func (l *Lease) close() error {
	l.calls.Lock()
	defer l.calls.Unlock()
	defer l.end(nil)
	if !l.called {
		return nil
	}
	return l.closeNow()
}

// lease makes the lease of a channel that is being opened, and watches it until its source or sink is closed. The watch has a goroutine of its
// own, because that of the channel may be writing to a host that does not read.
func (s *Server) lease(channel uint32, until int64, closeNow func() error) *Lease {
	l := &Lease{closeNow: sync.OnceValue(closeNow)}
	l.until.Store(until)
	l.ctx, l.end = context.WithCancelCause(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.leases[channel] = l
	go func() {
		for l.Check() == nil && l.ctx.Err() == nil {
			wire.LeaseEnd(l.until.Load()).Await(l.ctx)
		}
		if l.ended() {
			_ = l.close()
			_ = s.conn.Write(wire.Header{Kind: wire.KindFailed, Channel: channel}, []byte(ErrLeaseEnded.Error()))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.mu.leases, channel)
	}()
	return l
}
