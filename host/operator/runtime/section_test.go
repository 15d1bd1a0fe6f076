// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/test/kit/require"
)

// minuteSupervisor interrupts an evaluation after a minute.
type minuteSupervisor struct{ budget.Supervisor }

func (minuteSupervisor) Continue(elapsed time.Duration) bool { return elapsed < time.Minute }

func TestSectionsWithLargeRowsDoNotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		account := budget.New(1<<20, memory.DefaultAllocator).Open()
		exec := lanes.New(1)
		benches := NewBenches(exec, account, nil)
		benches.SetMeters(func() Meter { return account.NewOperatorMeter(minuteSupervisor{}) })
		granted := make(chan bool, 2)
		for range cap(granted) {
			exec.At(0).Post(lanes.Func(func(l *lanes.Lane) {
				w := benches.At(l)
				ok := w.meter.Reserve(int(w.meter.HeapLimit()), true)
				call := section{home: benches[0], w: w, lane: l}
				call.Enter()
				time.Sleep(time.Second)
				call.Leave()
				w.meter.Release()
				granted <- ok
			}))
		}
		first, second := <-granted, <-granted
		require.NoError(t, exec.Close(t.Context()))
		require.Equal(t, first && second, true)
	})
}
