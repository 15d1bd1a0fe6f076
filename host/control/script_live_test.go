// SPDX-License-Identifier: Apache-2.0

package control_test

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// fakeRuntime is the part of a test node that stands in for running operators. node.mu guards it.
type fakeRuntime struct {
	operator.Runtime // scripts prepare no resets
	pauses           []string
	failing          string // "open", "stop" or ""
	starting         int    // the number of pauses that have yet to find the domain starting
}

// runtimeCommand runs "pauses", which prints the pauses since its last use, "cannot open|stop", and
// "starting", after which the next three pauses find the domain still starting.
//
// req: R-019
// req: R-021
func (n *node) runtimeCommand(d *datadriven.TestData) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if d.Cmd == "cannot" {
		n.failing = d.CmdArgs[0].Key
		return "ok"
	}
	if d.Cmd == "starting" {
		n.starting = 3
		return "ok"
	}
	out := strings.Join(n.pauses, "\n")
	n.pauses = nil
	return out
}

func (n *node) Quiesce(_ context.Context, c operator.Change) (func(), error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.starting > 0 {
		n.starting--
		busy := fault.New(fault.DomainBusy, "engine.Quiesce", ident.Ref{}, "it is still starting", nil)
		return nil, fault.WithCause(busy, operator.StillStarting)
	}
	installs := len(n.installs)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.pauses = append(n.pauses, fmt.Sprintf("%s of %v with %d put(s), resumed after %d install(s)",
			c.Level, c.Objects, len(c.Puts), len(n.installs)-installs))
	}, nil
}

func (*node) ResetRequests(ctx context.Context) []operator.ResetRequest {
	<-ctx.Done()
	return nil
}

func (n *node) activated(context.Context, ident.Domain, []registry.Key) error {
	return n.failure("open")
}

func (n *node) stopError(ident.Domain, ident.Generation) error { return n.failure("stop") }

func (n *node) failure(action string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.failing == action {
		return errors.New("the connector cannot " + action)
	}
	return nil
}
