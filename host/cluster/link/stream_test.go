// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// req: N-021
// req: N-028 half: admission and the default; not the deadlines of health and clock progress
// req: N-022 half: at the caller; each operation names its own number, and 256 are shared
// req: N-024 half: quotas hold for each peer, not over the node
func TestFullSlotsHoldUpOnlyTheirOwn(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, b := c.Start(1), echoing(c.Start(2))
		reserved := peer.Operation{Name: "reserved", Class: peer.Bulk, Slots: 1}
		deaf(b, waiting)
		deaf(b, reserved)
		var last peer.Stream
		for range 256 {
			last = open(t, a, 2, waiting)
		}
		lasts(t, 10*time.Second, 10*time.Second, func() {
			_, err := echo(peer.Bulk).Call(t.Context(), a, 2, "")
			fails(t, err, fault.LinkUnreachable, "all 256 slots")
		})
		open(t, a, 2, reserved)
		if _, err := echo(peer.Control).Call(t.Context(), a, 2, ""); err != nil || a.Traffic()[2].Failures["quota"] != 1 {
			t.Error(err, a.Traffic())
		}
		time.AfterFunc(time.Second, func() { last.Close() })
		lasts(t, time.Second, 2*time.Second, func() { reaches(t, a, 2) })
	})
}

// req: N-022 half: at the receiver
func TestHandlersThatOutlastTheirCallersHoldUpOnlyTheirOwn(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, b := c.Start(1), echoing(c.Start(2))
		stuck, begun := peer.Operation{Name: "stuck", Class: peer.Bulk, Slots: 1}, make(chan struct{}, 3)
		b.Handle(stuck, func(context.Context, peer.Caller, peer.Stream) {
			begun <- struct{}{}
			<-t.Context().Done()
		})
		for range cap(begun) {
			s := open(t, a, 2, stuck)
			time.Sleep(100 * time.Millisecond)
			s.Close()
		}
		reaches(t, a, 2)
		if len(begun) != 2 {
			t.Errorf("%d handlers run for one slot", len(begun))
		}
	})
}

// The soak opens more streams than a connection allows at once: one that kept its credit would stop the last ones.
//
// req: N-025 half: no wakeup is lost; one quota, and no deadline passes
func TestSlotsAndStreamsComeBack(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, r := c.Start(1), peer.Request[int, int]{Operation: peer.Operation{Name: "next", Slots: 50}}
		r.Serve(c.Start(2), func(_ context.Context, _ peer.Caller, i int) (int, error) { return i + 1, nil })
		rounds := soak.Count(3, 1000)
		var callers sync.WaitGroup
		for range 100 {
			callers.Go(func() {
				for i := range rounds {
					if got, err := r.Call(t.Context(), a, 2, i); err != nil || got != i+1 {
						t.Error(got, err)
						return
					}
				}
			})
		}
		callers.Wait()
	})
}

// req: N-019 half: unread streams hold up nobody; connections are not counted here
// req: N-027 N-033 half: a stalled stream is ended by its operation, and windows begin at 256 KiB and are not charged to a budget
func TestUnreadStreamsTakeOneWindowAndHoldUpNobody(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, b := c.Start(1), echoing(c.Start(2))
		ended := deaf(b, waiting)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range 8 {
			s, err := a.Open(ctx, 2, waiting)
			require.NoError(t, err)
			go func() {
				if n, err := s.Write(make([]byte, 1<<20)); n>>10 < 255 || n>>10 > 256 || !errors.Is(err, context.Canceled) {
					t.Errorf("wrote %d bytes: %v", n, err)
				}
			}()
		}
		time.Sleep(time.Second)
		lasts(t, 0, 10*time.Millisecond, func() { reaches(t, a, 2) })
		cancel()
		time.Sleep(time.Second)
		if len(ended) != 8 {
			t.Errorf("%d handlers noticed that their callers gave up", len(ended))
		}
	})
}

func TestOnlyCloseWriteIsAnEnd(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, whole := c.Start(1), make(chan bool, 1)
		c.Start(2).Handle(waiting, func(ctx context.Context, _ peer.Caller, s peer.Stream) {
			<-ctx.Done()
			text, err := io.ReadAll(s)
			whole <- err == nil && string(text) == "last words"
		})
		for _, finish := range []bool{true, false} {
			s := open(t, a, 2, waiting)
			time.Sleep(time.Second)
			io.WriteString(s, "last words")
			if finish {
				s.CloseWrite()
			}
			s.Close()
			if <-whole != finish {
				t.Errorf("CloseWrite called: %v; the handler saw the opposite", finish)
			}
		}
	})
}

// req: N-038 half: names of requests and streams; there is no relay delivery
func TestANameIsServedOnceAndInItsClass(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, b := c.Start(1), echoing(c.Start(2))
		for _, name := range []string{"unknown", "echo.ctl"} {
			_, err := io.ReadAll(open(t, a, 2, peer.Operation{Name: name, Class: peer.Bulk}))
			fails(t, err, fault.LinkBroken, "does not support")
		}
		defer func() {
			if recover() == nil {
				t.Error("a name was registered twice")
			}
		}()
		echoing(b)
	})
}

// req: N-017
func TestDatagramsToASilentPeerHoldUpNoOthers(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, _, third := c.Start(1), c.Start(2), c.Start(3)
		topic, got := strings.Repeat("t", 64), make(chan int, 1)
		third.Receive(topic, func(from peer.Caller, payload []byte) { got <- len(payload) })
		time.Sleep(time.Second)
		c.Kill(2)
		lasts(t, 0, 0, func() {
			for range 1000 {
				a.Send(2, topic, make([]byte, peer.MaxDatagram))
			}
			a.Send(3, topic, make([]byte, peer.MaxDatagram))
		})
		time.Sleep(time.Millisecond)
		if len(got) == 0 || <-got != peer.MaxDatagram || a.Traffic()[0].Failures["quota"] == 0 {
			t.Error("the datagram is missing, or none was dropped")
		}
	})
}
