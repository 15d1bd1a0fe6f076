// SPDX-License-Identifier: Apache-2.0

package schedule_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// TestStatus plays probe intervals against a peer: `a` it answers, `.` it does not, `x` the read
// fails too, `t` a term begins, `z` the observer is frozen.
func TestStatus(t *testing.T) {
	// req: G-046 half: no probe is refused for capacity
	// req: G-050 half: only the work of the unheard node is left alone, not all
	n := strings.Repeat
	for rounds, want := range map[string]schedule.Status{
		"a" + n(".", 9):               schedule.Up,
		"a" + n(".", 10):              schedule.Lost,
		n("a.........", 5):            schedule.Up,
		"a" + n("z", 12) + ".":        schedule.Unknown,
		"a" + n("x", 15):              schedule.Unknown,
		"a" + n("x", 20) + n(".", 10): schedule.Unknown,
		"a" + n("x", 20) + n(".", 11): schedule.Lost,
		"a........t...":               schedule.Unknown,
		"a........t....":              schedule.Lost,
		"a...t......":                 schedule.Lost,
		n(".", 100):                   schedule.Unknown,
		n(".", 50) + "t" + n(".", 50): schedule.Lost,
		"a" + n(".", 299):             schedule.Lost,
		"a" + n(".", 300):             schedule.Gone,

		"a" + n(n(".", 100)+n("x", 20), 2) + n(".", 20): schedule.Lost,
		"a" + n(n(".", 100)+n("x", 20), 3) + n(".", 20): schedule.Gone,
		"a" + n("x", 400) + n(".", 20):                  schedule.Lost,
	} {
		w, now := schedule.NewFailureDetector(1), vtime.BootFromNS(1e12)
		for i, round := range rounds {
			now = now.Add(defaults.ProbeInterval)
			if round == 'z' {
				continue
			}
			w.Probed(2, now)
			if round != 'x' {
				w.Read(registry.NewState(), now, now)
			}
			switch round {
			case 'a':
				w.Heard(2, now)
			case 't':
				w.Term(uint64(i), now)
			}
		}
		if got := w.Status(2, now); got != want {
			t.Errorf("%s: %d, want %d", rounds, got, want)
		}
	}
}
