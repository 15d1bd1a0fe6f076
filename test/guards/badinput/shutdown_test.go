// SPDX-License-Identifier: Apache-2.0

package badinput

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

var phaseOutcome = regexp.MustCompile(`phase=(\w+) outcome=(\w+)`)

func TestPhasesOfAStop(t *testing.T) {
	// req: D-003, D-006
	// req: D-005 half: the default of 30 s is not tried
	for name, c := range map[string]struct {
		stuck         bool
		flag          string
		exit          int
		phases, tells string
	}{
		"all settles":      {false, "--shutdown-timeout=10m", 0, "admission:completed drain:completed teardown:completed", "stopped"},
		"drain timeout":    {true, "--drain-timeout=200ms", 0, "admission:completed drain:abandoned teardown:completed", "emitters_busy=1"},
		"shutdown timeout": {true, "--shutdown-timeout=2s", 1, "admission:completed drain:forced", "--shutdown-timeout has passed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := program{root: t.TempDir()}
			nodes.WriteFile(t, p.root+"/in.ndjson", []byte(goods(1, 10)))
			if c.stuck {
				nodes.NoError(t, os.Mkdir(p.root+"/out.ndjson", 0o755))
			}
			n := nodes.Start(t, nodes.Options{Root: p.root, Flags: []string{"--drain-timeout=10m", c.flag}})
			s := n.Dial()
			s.Do(p.text())
			nodes.Eventually(t, "lines wait for their output", func() bool { return !c.stuck || s.Ingestor("feed").Unresolved == 10 })
			n.Signal(syscall.SIGTERM)
			exit := n.Exit()
			var phases []string
			for _, m := range phaseOutcome.FindAllStringSubmatch(n.Log(), -1) {
				phases = append(phases, m[1]+":"+m[2])
			}
			if exit != c.exit || strings.Join(phases, " ") != c.phases {
				t.Errorf("exit %d after %v", exit, phases)
			}
			nodes.Contains(t, n.Log(), c.tells)
		})
	}
}

func TestSignalDuringTheStartIsHeld(t *testing.T) {
	// req: D-002 half: one point of the start
	t.Parallel()
	o := nodes.Options{Data: t.TempDir() + "/data", Root: t.TempDir()}
	n := nodes.Launch(t, o)
	nodes.Eventually(t, "the data folder is made", func() bool { _, err := os.Stat(o.Data); return err == nil })
	n.Stop()
	nodes.Contains(t, n.Log(), "phase=teardown outcome=completed")
}
