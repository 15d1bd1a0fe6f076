// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"log/slog"
	"math"
	"runtime/debug"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

func TestAccounts(t *testing.T) {
	b := New(64<<10, memory.NewGoAllocator())
	big, other, modest := b.Open(), b.Open(), b.Open()
	block := big.Reallocate(40<<10, big.Allocate(64))
	if modest.Allocate(64); big.Tight() {
		t.Error("tight below the limit")
	}
	second := other.Allocate(40 << 10)
	if !big.Tight() || !other.Tight() || modest.Tight() {
		t.Error("those that fill the budget together are tight, and only they")
	}
	big.Close()
	big.Free(block)
	big.Close()
	if other.Free(second); b.Held() != 64 || other.Tight() {
		t.Errorf("%d bytes are held, want 64", b.Held())
	}
}

func TestDivide(t *testing.T) {
	const m = 1 << 20
	for name, c := range map[string]struct {
		chosen     int64
		group      uint64
		heap, rows int64
	}{
		"machine":           {0, 0, 6000 * m, DefaultRows},
		"control group":     {0, 400 * m, 300 * m, 75 * m},
		"GOMEMLIMIT":        {4000 * m, 0, 4000 * m, 1000 * m},
		"one above the cap": {4000 * m, 800 * m, 4000 * m, 150 * m},
		"off":               {math.MaxInt64, 0, math.MaxInt64, DefaultRows},
	} {
		if heap, rows := divide(c.chosen, c.group, 8000*m, math.MaxUint64); heap != c.heap || rows != c.rows {
			t.Errorf("%s: heap %d, rows %d", name, heap, rows)
		}
	}
}

func TestLimitProcess(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(100 << 20))
	log := slog.New(slog.DiscardHandler)
	t.Setenv("GOMEMLIMIT", "100MiB")
	if rows := LimitProcess(log); rows != 25<<20 || debug.SetMemoryLimit(math.MaxInt64) != 100<<20 {
		t.Errorf("GOMEMLIMIT is not respected; rows have %d bytes", rows)
	}
	t.Setenv("GOMEMLIMIT", "")
	if LimitProcess(log); debug.SetMemoryLimit(-1) > 1<<50 {
		t.Error("the collector has no limit")
	}
}
