// SPDX-License-Identifier: Apache-2.0

package schedule_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/schedule"
)

// TestStandings plays rounds of 100 ms against a peer: `a` it answers, `.` it does not, `x` nor does the read succeed, `t` a term begins,
// `z` the witness stands still.
func TestStandings(t *testing.T) {
	// req: G-046 half: no probe is refused for capacity
	// req: G-050 half: only the work of the unheard node is left alone, not all
	n := strings.Repeat
	for rounds, want := range map[string]schedule.Standing{
		"a" + n(".", 9):               schedule.Up,
		"a" + n(".", 10):              schedule.Lost,
		n("a.........", 5):            schedule.Up,
		"a" + n("z", 12) + ".":        schedule.Unknown,
		"a" + n("x", 15):              schedule.Unknown,
		"a" + n("x", 20) + n(".", 10): schedule.Unknown,
		"a" + n("x", 20) + n(".", 11): schedule.Lost,
		"a.....t" + n(".", 9):         schedule.Unknown,
		"a.....t" + n(".", 10):        schedule.Lost,
		n(".", 100):                   schedule.Unknown,
		n(".", 50) + "t" + n(".", 50): schedule.Lost,
		"a" + n(".", 299):             schedule.Lost,
		"a" + n(".", 300):             schedule.Gone,
	} {
		w, now := schedule.NewWitness(1), vtime.BootFromNS(1e12)
		for i, round := range rounds {
			if now = now.Add(schedule.Round); round == 'z' {
				continue
			}
			if w.Probed(2); round != 'x' {
				w.Read(now, now)
			}
			switch round {
			case 'a':
				w.Heard(2, now)
			case 't':
				w.Term(uint64(i), now)
			}
		}
		if got := w.Standing(2, now); got != want {
			t.Errorf("%s: %d, want %d", rounds, got, want)
		}
	}
}
