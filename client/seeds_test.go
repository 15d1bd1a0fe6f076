// SPDX-License-Identifier: Apache-2.0

package client

import (
	"encoding/json"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/test/kit/require"
)

// answering is a node that fails every command with the code, or completes it when there is none.
func answering(t *testing.T, code fault.Code) *fakeNode {
	return fake(t, func(s *fakeSession) {
		for f, ok := s.next(); ok; f, ok = s.next() {
			out := wire.CommandOutcome{Disposition: wire.DispositionCompleted, Reference: f.Body.(wire.CommandRequest).Reference}
			if code != "" {
				out.Disposition, out.Diagnostics = wire.DispositionFailed, fault.Diagnostics{{Stage: fault.StageAdmit, Code: code, Message: "no"}}
			}
			s.send(orderedLane, wire.ServerFrame{RequestID: f.RequestID, Body: out})
		}
	})
}

func seeded(n *fakeNode) func(*Config) {
	return func(c *Config) {
		c.Seeds, c.ServerFirst, c.CAPEM = []string{n.address}, true, slices.Concat(c.CAPEM, n.ca)
	}
}

func TestANodeWithoutALeaderIsLeft(t *testing.T) {
	c := answering(t, fault.ControlUnavailable).dial(t, seeded(answering(t, "")))
	for _, want := range []Disposition{Failed, Completed} {
		if out, err := c.Execute(t.Context(), Command{Text: "STOP"}); err != nil || out.Disposition != want {
			t.Fatal(want, out, err)
		}
	}
}

func TestANodeWithoutALeaderSettlesNoDoubt(t *testing.T) {
	c := fake(t, func(s *fakeSession) { s.next() }).dial(t, seeded(answering(t, fault.ControlUnavailable)))
	if out, err := c.Execute(t.Context(), Command{Text: "STOP"}); !errors.Is(err, ErrUncertain) {
		t.Fatal(out, err)
	}
}

func TestASilentServerHoldsNobodyUp(t *testing.T) {
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	answering(t, "").dial(t, func(c *Config) {
		c.Server, c.Seeds, c.ServerFirst = Scheme+"://"+silent.LocalAddr().String(), []string{c.Server}, true
		c.ConnectTimeout = 24 * time.Hour
	})
	if _, _, err := silent.ReadFrom(make([]byte, 2048)); err != nil { // it was tried
		t.Error(err)
	}
}

func TestSeedsOfAContext(t *testing.T) {
	const text = `{"version":1,"server":"nervix://a:1","ca_pem":"","username":"u","password":"p","seeds":["nervix://b:1","nervix://a:1"]}`
	var c Context
	require.NoError(t, json.Unmarshal([]byte(text), &c))
	if config := c.Config(); !config.ServerFirst || !slices.Equal(config.servers(), []string{"nervix://a:1", "nervix://b:1"}) {
		t.Error(config.servers())
	}
	if again, err := json.Marshal(c); err != nil || string(again) != text {
		t.Error(string(again), err)
	}
}
