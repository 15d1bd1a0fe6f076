// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestChangesUnderKills kills a real node at moments spread over the time that a change takes. Whatever was committed rules after the restart,
// with the state that belongs to it, and the repeated statement takes effect once. host/operator/wasmproc kills at every single step.
func TestChangesUnderKills(t *testing.T) {
	// req: W-139, W-140, W-147, W-153
	if testing.Short() {
		t.Skip("injects process faults")
	}
	t.Parallel()
	w := start(t)
	module := file{"puppet.wasm", wat(t, puppet())}
	a := w.arena(t, "kills", arenaOptions{follow: true, files: []file{module}})
	a.uploadVersion(module)
	a.define(processor{name: "puppet", file: "puppet.wasm"}.text(), "START;")
	generation := func() int { l := a.lifetimes(); return max(l.Default, l.Reset.Generation) }
	a.counter("north")
	began := time.Now()
	a.Do(a.resetOf("north"))
	takes, fates := time.Since(began), map[string]int{}
	for round := range soak.Count(6, 120) {
		c := client.Command{Domain: a.domain, Reference: client.NewReference(), Text: []string{
			a.resetOf("north"), fmt.Sprintf("REBIND RESOURCE modules TO VERSION %d", 2-round/3%2), fmt.Sprintf("ALTER WASM PROCESSOR puppet SET MAX FUEL %d", 30_000_000+round),
		}[round%3]}
		verb := strings.Fields(c.Text)[0]
		want, before := a.counter("north")+1, generation()
		a.killDuring(c, takes*time.Duration(round*7%20)/10)
		if generation() > before {
			want = 1
		}
		if got := a.counter("north"); got != want || a.lifetimes().Reset.Phase == "PUBLISHING" {
			t.Fatalf("%s: counted %d after the restart, want %d; %+v", c.Text, got, want, a.lifetimes())
		}
		unfinished := strings.Contains(w.node.Log(), "a state reset is complete")
		out, err := a.Execute(t.Context(), c)
		if verb != "ALTER" {
			before++
		}
		if err != nil || out.Disposition != client.Completed || generation() != before {
			t.Fatalf("%s, repeated: %+v, %v; generation %d, want %d", c.Text, out, err, generation(), before)
		}
		fates[fmt.Sprintf("%s committed=%v publishing=%v", verb, out.Recovered, unfinished)]++
	}
	t.Log(fates)
	w.node.Stop()
}

// killDuring sends a command, kills the node after a while and starts it again.
func (a *arena) killDuring(c client.Command, after time.Duration) {
	ctx, cancel := context.WithCancel(a.t.Context())
	var sending sync.WaitGroup
	sending.Go(func() { _, _ = a.Execute(ctx, c) })
	time.Sleep(after)
	a.w.node.Kill()
	cancel()
	sending.Wait()
	a.w.node = nodes.Start(a.t, nodes.Options{Data: a.w.node.Data, Root: a.w.node.Root})
	a.Session = a.w.node.DialDomain(a.domain)
}
