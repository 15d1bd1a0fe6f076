// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"io"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

var waiting = peer.Operation{Name: "wait", Class: peer.Bulk}

// req: N-010, N-019
// req: N-020 half: all classes come up; the state before that is not looked at
// req: N-026 half: streams keep their connection; none is opened while it drains
func TestNodesThatDialAtOnceKeepThreeConnections(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, b := echoing(c.Start(1)), echoing(c.Start(2))
		endedA, endedB := deaf(a, waiting), deaf(b, waiting)
		first, second := open(t, a, 2, waiting), open(t, b, 1, waiting)
		if reaches(t, a, 2).Node != 1 || reaches(t, b, 1).Node != 2 {
			t.Error("a caller has another name")
		}
		time.Sleep(time.Minute)
		if len(endedA)+len(endedB) > 0 {
			t.Error("a quiet stream was ended")
		}
		first.Close()
		second.Close()
		time.Sleep(7 * time.Second)
		if l := a.Links()[0]; l != (link.Link{Node: 2, Address: at(2), State: link.Connected, Incarnation: 1, RoundTrip: l.RoundTrip}) ||
			l.RoundTrip < 2*time.Millisecond || a.Connections(2) != 3 || b.Connections(1) != 3 {
			t.Errorf("%+v with %d and %d connections", l, a.Connections(2), b.Connections(1))
		}
		if out, in := a.Traffic()[1].Sent, b.Traffic()[1].Received; out == 0 || out != in {
			t.Errorf("%d bytes sent, %d received", out, in)
		}
	})
}

func TestARestartedPeerIsReachedAtOnce(t *testing.T) {
	for _, away := range []time.Duration{0, time.Second, 20 * time.Second} {
		for _, address := range []string{at(2), at(9)} {
			simulate(t, func(t *testing.T, c *linktest.Cluster) {
				a := echoing(c.Start(1))
				deaf(c.Start(2), waiting)
				old := open(t, a, 2, waiting)
				c.Kill(2)
				time.Sleep(away)
				lasts(t, 0, 50*time.Millisecond, func() {
					b := echoing(c.Start(2, func(cfg *link.Config) { cfg.Advertise = address }))
					if reaches(t, b, 1).Incarnation != 2 {
						t.Error("it is taken for its former run")
					}
					reaches(t, a, 2)
					_, err := io.ReadAll(old)
					fails(t, err, fault.LinkBroken, "n2")
				})
			})
		}
	}
}

// req: N-066 half: silence ends a connection after 3 s, and the pause between dials does not double
func TestSilenceEndsStreamsAndHealsUnaided(t *testing.T) {
	for name, cut := range map[string]func(*linktest.Cluster){
		"both ways": func(c *linktest.Cluster) { c.ShapeAround(at(2), linktest.Path{Loss: 1}) },
		"one way":   func(c *linktest.Cluster) { c.Shape(at(2), at(1), linktest.Path{Loss: 1}) },
		"held":      func(c *linktest.Cluster) { c.ShapeAround(at(2), linktest.Path{Hold: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, c *linktest.Cluster) {
				a, b := echoing(c.Start(1)), echoing(c.Start(2))
				ended, s := deaf(b, waiting), open(t, a, 2, waiting)
				time.Sleep(10 * time.Second)
				cut(c)
				lasts(t, 2400*time.Millisecond, 3600*time.Millisecond, func() {
					_, err := io.ReadAll(s)
					fails(t, err, fault.LinkBroken, "n2")
				})
				time.Sleep(10 * time.Second)
				lasts(t, 0, 0, func() {
					_, err := a.Open(t.Context(), 2, waiting)
					fails(t, err, fault.LinkUnreachable, "n2")
				})
				if l, lost := a.Links()[0], a.Traffic()[2].Failures["lost"]; l.State != link.Connecting || l.Reason == "" || len(ended) != 1 || lost == 0 {
					t.Errorf("%+v, %d handlers ended, %d lost", l, len(ended), lost)
				}
				c.Heal()
				time.Sleep(600 * time.Millisecond)
				reaches(t, a, 2)
				reaches(t, b, 1)
			})
		})
	}
}

// req: N-068 half: own streams are ended, not drained
func TestCloseEndsHandlersAndTellsThePeer(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, b := c.Start(1), c.Start(2)
		ended, s := deaf(b, waiting), open(t, a, 2, waiting)
		time.Sleep(time.Second)
		lasts(t, 0, 5*time.Millisecond, func() {
			b.Close()
			if len(ended) != 1 {
				t.Error("a handler outlives Close")
			}
			_, err := io.ReadAll(s)
			fails(t, err, fault.LinkBroken, "the node has stopped")
			_, err = b.Open(t.Context(), 1, waiting)
			fails(t, err, fault.LinkUnreachable, "this node is shutting down")
		})
	})
}

// req: N-041 half: before the first address book a node that has not called is unreachable
func TestTheAddressBook(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, unlisted := echoing(c.Start(1)), echoing(c.Start(3))
		reaches(t, unlisted, 1)
		reaches(t, a, 3)
		deaf(c.Start(2), waiting)
		s := open(t, a, 2, waiting)
		c.Kill(2)
		a.SetPeers(map[ident.Node]string{1: at(1), 4: "without a port"})
		lasts(t, 0, 0, func() {
			_, err := io.ReadAll(s)
			fails(t, err, fault.LinkBroken, "n2")
		})
		_, err := a.Open(t.Context(), 4, waiting)
		fails(t, err, fault.LinkUnreachable, "missing port")
		if l := a.Links(); len(l) != 2 || l[0].Node != 3 || a.Traffic()[0].Failures["resolution"] == 0 {
			t.Errorf("%+v, %+v", l, a.Traffic())
		}
	})
}
