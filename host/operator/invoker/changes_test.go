// SPDX-License-Identifier: Apache-2.0

package invoker_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/tallyguest"
)

// lagging is an invoker that only stores its input while stalled is set. Its epoch does not end
// while inEpoch is set.
type lagging struct {
	stateful.Machine
	stateful.Runner
	stalled, inEpoch *atomic.Bool
}

func (m lagging) Poll(c stateful.RunnerConditions) bool {
	c.Suspended = m.stalled.Load()
	c.EpochComplete = !m.inEpoch.Load()
	return m.Runner.Poll(c)
}

func (m lagging) Status() stateful.RunnerStatus {
	status := m.Runner.Status()
	if m.stalled.Load() {
		status.Full, status.Working = false, false
	}
	status.Collecting = status.Collecting && !m.inEpoch.Load()
	return status
}

func TestQueueOfChangesOverflows(t *testing.T) {
	config := tallyguest.Config(t, 3)
	config.MaxQueuedBytes = 1
	f := startProgram(t, config, strings.Replace(program, "item (id I64)", "item (id I64, _weight I64)", 1))
	stalled, inEpoch, newMachine := new(atomic.Bool), new(atomic.Bool), f.Spec.New
	f.Spec.New = func() stateful.Machine {
		m := newMachine()
		return lagging{m, m.(stateful.Runner), stalled, inEpoch}
	}
	insert := func(id string) { f.Feed(0, statefultest.Row{Key: []string{"0"}, Values: id + "|1"}) }

	stalled.Store(true)
	f.Restart(1)
	insert("1")
	insert("2")
	f.Restart(2)
	insert("3")
	require.Equal(t, f.lost.Load(), 2)

	stalled.Store(false)
	f.Settle()
	insert("4")
	f.Restart(1)
	insert("5")
	f.expect("results", "1|1 4|2 5|3")
	require.Equal(t, f.lost.Load(), 2)

	// An epoch is kept whole although the queue fills up during it.
	inEpoch.Store(true)
	insert("6")
	insert("7")
	inEpoch.Store(false)
	f.Settle()
	f.expect("results", "6|4 7|5")
	require.Equal(t, f.lost.Load(), 2)
}
