// SPDX-License-Identifier: Apache-2.0

package control_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/memlog"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

func TestAHaltStopsItsGenerationOnly(t *testing.T) {
	n, halts := &node{waiting: make(chan struct{}, 1)}, make(chan operator.Halt)
	c, err := control.Open(t.Context(), control.Config{
		Log: memlog.New(), Checker: control.ModelChecker{}, Installer: n, Inspector: n, Hasher: n, Halts: halts, Cluster: "c",
		Users: []registry.User{{Name: "ann", PHC: "$h"}}, Node: registry.Node{ID: 1, Incarnation: 1, Logical: "n1.node"},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, text := range []string{"CREATE DOMAIN d", "START", "STOP", "START"} {
		if out := c.Execute(t.Context(), control.Request{User: "ann", Domain: "d", Text: text}); out.Disposition != control.Completed {
			t.Fatalf("%s: %v", text, out.Diagnostics)
		}
	}
	current := c.State().Domains["d"].Generation
	for _, generation := range []ident.Generation{current - 1, current} {
		halts <- operator.Halt{Domain: "d", Generation: generation}
		halts <- operator.Halt{Domain: "gone", Generation: 1} // taken once the one before is committed
		if status := c.State().Domains["d"].Status; (status == registry.Stopped) != (generation == current) {
			t.Errorf("after the halt of generation %d, generation %d is %v", generation, current, status)
		}
	}
}
