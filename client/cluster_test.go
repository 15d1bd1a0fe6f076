// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/session/clocks/clockstest"
	"github.com/nervix-go/nervix/host/session/commands"
	"github.com/nervix-go/nervix/test/kit/require"
)

// inTransaction runs f with a client that follows a clock and has begun a transaction at the first of two nodes. The second joined after the
// client had connected.
func inTransaction(t *testing.T, f func(t *testing.T, first, second *realNode, c *Client, begun Transaction)) {
	synctest.Test(t, func(t *testing.T) {
		var endpoints atomic.Value
		endpoints.Store([]string{"nervix://10.0.0.1:1"})
		packets, keys := &network{}, certificates(t)
		var nodes [2]*realNode
		for i := range nodes {
			nodes[i] = &realNode{t: t, network: packets, clocks: clockstest.Ready(), certificates: keys, address: &net.UDPAddr{IP: net.IP{10, 0, 0, 1}, Port: i + 1},
				endpoints: func() []string { return endpoints.Load().([]string) }, reverts: make(chan commands.RevertRequest, 8)}
			nodes[i].clocks.Publish("history", installed(1))
			nodes[i].start()
			defer nodes[i].stop()
		}
		c, err := Dial(t.Context(), nodes[0].config(nil))
		require.NoError(t, err)
		defer c.Close()
		_, _ = c.AttachDomainClock(t.Context(), "history")
		begun, _ := c.Execute(t.Context(), Command{Text: "BEGIN"})
		endpoints.Store([]string{"nervix://10.0.0.1:1", "nervix://10.0.0.1:2"})
		_ = osclock.Wait(t.Context(), 6*time.Second)
		f(t, nodes[0], nodes[1], c, begun.Transaction)
	})
}

// req: G-057 half: nothing is reported as detached
// req: X-089 half: no session is told of being displaced
// req: X-103 half: there are no subscriptions
func TestATransactionFollowsItsClient(t *testing.T) {
	for name, lose := range map[string]func(*realNode, *Client){
		"the node is shutting down": func(n *realNode, _ *Client) { n.stop() },
		"the client gives up":       func(_ *realNode, c *Client) { c.mu.current.fail(failure(ErrConnect, "", nil)) },
		"silence": func(n *realNode, _ *Client) {
			n.network.cut.Store(true)
			_ = osclock.Wait(n.t.Context(), time.Minute)
			n.network.cut.Store(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inTransaction(t, func(t *testing.T, first, second *realNode, c *Client, begun Transaction) {
				_, _ = c.Execute(t.Context(), Command{Text: "DETACH DOMAIN CLOCK", Domain: "history"}) // refused, which ends no transaction
				lose(first, c)
				if out, err := c.Execute(t.Context(), Command{Text: "DROP"}); err != nil || out.Transaction != begun || c.Node() != "n2" {
					t.Errorf("at %s: %+v, %v", c.Node(), out, err)
				}
				event(t, c, ClockInterrupted)
				event(t, c, ClockObserved)
				_ = c.Close()
				if lost, closed := <-first.reverts, <-second.reverts; !lost.Later || closed.Later {
					t.Errorf("the lost session ended with %+v, the closed one with %+v", lost, closed)
				}
			})
		})
	}
}

func TestATransactionThatCannotBeAttached(t *testing.T) {
	for text, change := range map[string]func(*realNode, *Client){
		"EXPIRED":           func(*realNode, *Client) {},
		"nobody is left":    func(n *realNode, _ *Client) { n.stop() },
		"nobody is listed":  func(_ *realNode, c *Client) { c.config.OnlyListed = true },
		"a node of its own": func(n *realNode, _ *Client) { n.stop(); n.endpoints = nil; n.start() },
	} {
		inTransaction(t, func(t *testing.T, first, second *realNode, c *Client, _ Transaction) {
			change(second, c)
			first.stop()
			c.mu.current.reason()
			if _, err := c.Execute(t.Context(), Command{Text: text}); !errors.Is(err, ErrTransactionLost) || c.transaction().open() {
				t.Errorf("%s: %v", text, err)
			}
		})
	}
}

// req: X-100 half: the first 32 of the last greeting are kept, and tried in random order
func TestOrderOfServers(t *testing.T) {
	c, lost := &Client{addresses: []Address{{"a", 1}, {"a", 2}}}, &session{server: Address{"a", 1}}
	for port := range 100 {
		lost.mu.greeting.Endpoints = append(lost.mu.greeting.Endpoints, fmt.Sprint("nervix://a:", port))
	}
	if line := c.order(lost); len(line) != 2+32 || line[0].Port != 2 || line[33] != lost.server {
		t.Error(line)
	}
}
