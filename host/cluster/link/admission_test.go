// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/internal/soak"
)

const day = 24 * time.Hour

func clockOff(by time.Duration) func(*link.Config) {
	return func(cfg *link.Config) {
		cfg.Now = func() vtime.UTC { return vtime.UTCFromNS(time.Now().Add(by).UnixNano()) }
	}
}

// req: N-006
// req: N-001 half: a certificate names no endpoint
// req: N-002 half: no endpoint name is checked; another protocol, older TLS and no certificate are not tried
// req: N-012 half: no seed is tried
func TestRefusalsAreToldOnBothSidesOnceAMinute(t *testing.T) {
	foreign := linktest.NewAuthority(t)
	for _, one := range []struct {
		reason  string
		second  func(*link.Config)
		dialers []ident.Node
	}{
		{"another cluster", func(cfg *link.Config) { cfg.Cluster = ident.NewReference(2, [10]byte{}) }, []ident.Node{1, 2}},
		{"not signed by the authority", func(cfg *link.Config) { cfg.Authority = foreign }, []ident.Node{1, 2}},
		{"another node", func(cfg *link.Config) { cfg.Self.Node = 7 }, []ident.Node{1}},
		{"not yet valid", clockOff(2 * day), []ident.Node{1, 2}},
		{"expired", clockOff(-400 * day), []ident.Node{1}},
		{"incompatible wire contract", func(cfg *link.Config) { cfg.Contract = "later" }, []ident.Node{1, 2}},
		{"another key", func(cfg *link.Config) {
			cfg.CheckKey = func(ident.Node, [32]byte) error { return errors.New("n1 has another key") }
		}, []ident.Node{1, 2}},
		{"was dropped", func(cfg *link.Config) { cfg.Admit = func(peer.Caller) error { return errors.New("n1 was dropped") } }, []ident.Node{1, 2}},
	} {
		for _, from := range one.dialers {
			t.Run(one.reason+"/"+from.String(), func(t *testing.T) {
				simulate(t, func(t *testing.T, c *linktest.Cluster) {
					var logs [2]journal
					var denied atomic.Bool
					hear := func(cfg *link.Config) { cfg.Denied = func(ident.Node, string) { denied.Store(true) } }
					ends := map[ident.Node]*link.Endpoint{1: c.Start(1, logs[0].attach, hear), 2: c.Start(2, logs[1].attach, one.second)}
					to, lines := 3-from, 1
					ends[to].SetPeers(nil)
					time.Sleep(3 * time.Second)
					if one.reason == "another node" {
						time.Sleep(time.Minute)
						lines++
					}
					_, err := ends[from].Open(t.Context(), to, waiting)
					fails(t, err, fault.LinkRefused, one.reason)
					if l := ends[from].Links()[0]; l.State != link.Refused || !strings.Contains(l.Reason, one.reason) || len(ends[to].Links()) > 0 {
						t.Errorf("%+v, %+v", l, ends[to].Links())
					}
					for i := range logs {
						if strings.Count(logs[i].String(), one.reason) != lines {
							t.Errorf("n%d logged: %s", i+1, &logs[i])
						}
					}
					if denied.Load() != (one.reason == "was dropped") {
						t.Errorf("denied: %v", denied.Load())
					}
					c.Kill(2)
					echoing(ends[1])
					reaches(t, c.Start(2), 1)
				})
			})
		}
	}
}

// req: N-003
func TestCertificatesFollowTheClockAndConnectionsDoNot(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		var off atomic.Int64
		a := echoing(c.Start(1, func(cfg *link.Config) {
			cfg.Now = func() vtime.UTC { return vtime.UTCFromNS(time.Now().UnixNano() + off.Load()) }
		}))
		for _, step := range []time.Duration{1000 * day, -1000 * day} {
			off.Store(int64(step))
			reaches(t, c.Start(2, clockOff(step+2*time.Hour)), 1)
			c.Kill(2)
		}
		// The next peer dates its certificate back until it has 10 s left, and judges with the right time.
		off.Store(0)
		b := c.Start(2)
		b.Backdate(365*day - 10*time.Second)
		deaf(b, waiting)
		reaches(t, b, 1)
		s := open(t, a, 2, waiting)
		off.Store(int64(-time.Hour))
		lasts(t, 9*time.Second, 10*time.Second, func() { io.ReadAll(s) })
	})
}

func TestAnOlderRunDoesNotDisplaceTheConnectedOne(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a := echoing(c.Start(1))
		reaches(t, echoing(c.Start(2, func(cfg *link.Config) { cfg.Self.Incarnation = 5 })), 1)
		copied := c.Start(2, func(cfg *link.Config) { cfg.Advertise = at(9) })
		time.Sleep(2500 * time.Millisecond)
		_, err := copied.Open(t.Context(), 1, waiting)
		fails(t, err, fault.LinkRefused, "copied directory")
		reaches(t, a, 2)
	})
}

func TestJoin(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		var asked atomic.Int32
		answer := func(_ context.Context, request []byte) []byte {
			asked.Add(1)
			time.Sleep(8 * time.Second)
			return append(request, " taken"...)
		}
		c.Start(1).HandleJoin(answer)
		c.Start(2, func(cfg *link.Config) { cfg.Contract = "later" }).HandleJoin(answer)
		socket, pin, secret := c.Listen(at(9)), link.PinOf(c.Authority.Leaf), []byte("invite")
		_, err := link.Join(t.Context(), socket, at(1), [32]byte{1}, secret)
		fails(t, err, fault.LinkRefused, "another cluster")
		_, err = link.Join(t.Context(), socket, at(2), pin, secret)
		fails(t, err, fault.LinkRefused, "incompatible wire contract")
		_, err = link.Join(t.Context(), socket, at(3), pin, secret)
		fails(t, err, fault.LinkUnreachable, at(3))
		_, err = link.Join(t.Context(), socket, at(1), pin, make([]byte, 65<<10))
		fails(t, err, fault.LinkBroken, at(1))
		if got, err := link.Join(t.Context(), socket, at(1), pin, secret); err != nil || string(got) != "invite taken" || asked.Load() != 1 {
			t.Errorf("%q, %v after %d requests", got, err, asked.Load())
		}
	})
}

func TestCallersWithoutACertificateKeepNoMemberOut(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a := echoing(c.Start(1))
		a.SetPeers(nil) // so n2 has to be accepted
		var waiting atomic.Int32
		a.HandleJoin(func(ctx context.Context, _ []byte) []byte { waiting.Add(1); <-ctx.Done(); return nil })
		for i := range ident.Node(66) {
			go link.Join(t.Context(), c.Listen(at(10+i)), at(1), link.PinOf(c.Authority.Leaf), nil)
			time.Sleep(time.Millisecond)
		}
		reaches(t, c.Start(2), 1)
		if waiting.Load() != 64 {
			t.Errorf("%d joiners wait", waiting.Load())
		}
	})
}

func TestAnAddressTellsWhoIsSoughtThere(t *testing.T) {
	step := 1200 * time.Millisecond
	if soak.On() {
		step = 400 * time.Millisecond
	}
	for away := time.Duration(0); away < 5*time.Second; away += step {
		simulate(t, func(t *testing.T, c *linktest.Cluster) {
			echoing(c.Start(1))
			reaches(t, c.Start(2), 1)
			lasts(t, time.Second, 1500*time.Millisecond, func() {
				if s := must(link.Sought(t.Context(), c.Listen(at(9)))); s != nil {
					t.Errorf("at a free address: %v", s)
				}
			})
			c.Kill(1)
			time.Sleep(away)
			if s := must(link.Sought(t.Context(), c.Listen(at(1)))); s == nil || s.For != 1 || s.From.String() != at(2) {
				t.Errorf("after %v: %v", away, s)
			}
		})
	}
}
