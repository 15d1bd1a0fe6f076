// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
)

func TestCreditAdapts(t *testing.T) {
	auto := model.SourceMode{Auto: true, Max: 1_000_000}
	for _, c := range []struct {
		name     string
		mode     model.SourceMode
		budget   int64
		rowBytes int64
		// Each batch has 2,048 rows, which are acknowledged after interval.
		interval       time.Duration
		full, impaired bool
		window         int64
		largeBursts    bool
	}{
		{"backlog of small rows", auto, 128 << 20, 32, time.Millisecond, true, false, 1_000_000, true},
		{"bounded by bytes", auto, 128 << 20, 1024, time.Millisecond, true, false, 65_536, true},
		{"bounded by the budget", auto, 32 << 20, 1024, time.Millisecond, true, false, 16_384, true},
		{"slow sink", auto, 128 << 20, 32, time.Second, false, false, 10_000, false},
		{"failing row", auto, 128 << 20, 32, time.Millisecond, true, true, 10_000, true},
		{"written MAX", model.SourceMode{Max: 5000}, 128 << 20, 32, time.Millisecond, true, false, 5000, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			const rows = 2048
			credit := newCredit(c.mode, budget.New(c.budget, memory.DefaultAllocator).Open())
			granted, now := credit.rows.limit, vtime.Mono{}
			for n := range 1000 {
				l := load{batchRows: rows, batchBytes: rows * c.rowBytes, inFlight: rows, impaired: c.impaired && n > 100}
				if c.full {
					l.inFlight = granted
				}
				credit.adapt(l)
				now = now.Add(c.interval)
				credit.acknowledged(rows, now)
				granted += credit.rows.renew(rows) - rows
			}
			if granted != c.window || credit.rows.limit != granted {
				t.Errorf("the source has a window of %d and the ingestor of %d, want %d", granted, credit.rows.limit, c.window)
			}
			if burst := credit.burstRows(); burst > 2*rows != c.largeBursts {
				t.Errorf("a burst has %d rows", burst)
			}
		})
	}
}

func TestBufferedWindowIsSmallUnlessRowsAreStaged(t *testing.T) {
	for staged, want := range map[bool]int64{false: 20 << 10, true: 64 << 10} {
		c := newCredit(model.SourceMode{Auto: true, Max: 1_000_000}, memory.DefaultAllocator)
		for range 10 {
			c.adapt(load{batchRows: 1, batchBytes: 1024, inFlight: c.rows.limit, buffered: true, staged: staged})
			c.rows.renew(0)
		}
		if c.rows.limit != want {
			t.Errorf("staged = %t: the window has %d rows, want %d", staged, c.rows.limit, want)
		}
	}
}
