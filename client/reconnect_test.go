// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

// TestAnEventLoopFollowsOverARestart: the hook alternates, and the clock comes back although no call waits.
func TestAnEventLoopFollowsOverARestart(t *testing.T) {
	news := make(chan bool, 16)
	virtual(t, func(c *Config) {
		c.RestoreClocks, c.ClockNews, c.Monotonic = true, func(pending bool) { news <- pending }, func() time.Duration { return 7 }
	}, func(t *testing.T, n *realNode, c *Client) {
		take := func(want ClockEventKind) {
			t.Helper()
			time.Sleep(time.Minute)
			if e, ok, err := c.TryNextClockEvent(); !ok || e.Kind != want || len(news) != 2 || !<-news || <-news {
				t.Errorf("got %+v, %v; want %s, told and taken back", e, err, want)
			}
			if e, ok, err := c.TryNextClockEvent(); ok || err != nil {
				t.Errorf("too much: %+v, %v", e, err)
			}
		}
		n.clocks.Publish("history", installed(1))
		_, _ = c.AttachDomainClock(t.Context(), "history")
		n.clocks.Tick("history", 2)
		take(ClockTicked)
		if k, _ := c.DomainClock("history"); k.TickArrived != 7 || k.Tick.Flat().BoundaryNS != 11 || k.Flat().State != "paced" {
			t.Errorf("%+v", k)
		}
		n.stop()
		take(ClockInterrupted)
		n.clocks.Publish("history", installed(2))
		n.start()
		take(ClockObserved)
	})
}

func TestAnEventLoopHearsOfARefusedLogin(t *testing.T) {
	f, pending := newFollowing(), false
	f.news = func(is bool) { pending = is }
	f.mu.clocks["history"] = &followed{}
	if f.loggedIn(failure(ErrAuthentication, "", nil)); !pending || f.wantsSession() || !errors.Is(f.lockedOut(), ErrAuthentication) {
		t.Errorf("refused: woken %v, tries again %v, tells %v", pending, f.wantsSession(), f.lockedOut())
	}
	if f.loggedIn(nil); pending || !f.wantsSession() || f.lockedOut() != nil {
		t.Errorf("let in: woken %v, restores %v, tells %v", pending, f.wantsSession(), f.lockedOut())
	}
}

// TestARestoredClockDoesNotHideALostTransaction: what was meant for the transaction must not run by itself on the next session.
func TestARestoredClockDoesNotHideALostTransaction(t *testing.T) {
	virtual(t, nil, func(t *testing.T, n *realNode, c *Client) {
		n.clocks.Publish("history", installed(1))
		_, _ = c.AttachDomainClock(t.Context(), "history")
		_, _ = c.Execute(t.Context(), Command{Text: "BEGIN"})
		if err := c.DetachDomainClock(t.Context(), "history"); Code(err) != "session.in_transaction" {
			t.Errorf("the node's code is lost: %q", Code(err))
		}
		n.stop()
		n.start()
		event(t, c, ClockInterrupted)
		event(t, c, ClockObserved)
		if _, err := c.Execute(t.Context(), Command{Text: "DROP"}); !errors.Is(err, ErrTransactionLost) {
			t.Errorf("got %v", err)
		}
	})
}

func TestDetachAndCloseEndAWaitForDomainTime(t *testing.T) {
	virtual(t, nil, func(t *testing.T, n *realNode, c *Client) {
		n.clocks.Publish("history", installed(1))
		for _, want := range []error{ErrClockNotAttached, ErrClosed} {
			_, _ = c.AttachDomainClock(t.Context(), "history")
			ended := make(chan error, 1)
			go func() {
				ended <- c.WaitForDomainTimeNS(t.Context(), "history", 1, math.MaxInt64>>8, func() int64 { return 0 })
			}()
			synctest.Wait()
			if want == ErrClosed {
				_ = c.Close()
			} else {
				_ = c.DetachDomainClock(t.Context(), "history")
			}
			synctest.Wait()
			if len(ended) == 0 || !errors.Is(<-ended, want) {
				t.Errorf("the wait did not end with %v", want)
			}
		}
	})
}

func TestThePanicOfAReaderReachesTheGuard(t *testing.T) {
	caught := make(chan any, 1)
	virtual(t, func(c *Config) {
		c.Monotonic = func() time.Duration { panic("in the reader") }
		c.Guard = func(work func()) {
			defer func() {
				if p := recover(); p != nil {
					caught <- p
				}
			}()
			work()
		}
	}, func(t *testing.T, n *realNode, c *Client) {
		n.clocks.Publish("history", installed(1))
		_, _ = c.AttachDomainClock(t.Context(), "history")
		n.clocks.Tick("history", 2)
		time.Sleep(time.Second)
		if len(caught) != 1 {
			t.Error("the guard saw nothing")
		}
	})
}
