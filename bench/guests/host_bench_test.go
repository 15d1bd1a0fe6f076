// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/usage"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/shim"
)

// BenchmarkProcessor measures the whole processor over a real guest, beside a junction that does the same job.
func BenchmarkProcessor(b *testing.B) {
	e, err := engine.New(engine.Config{Profile: engine.ProfileGuard}, shim.Open)
	require.NoError(b, err)
	defer func() { _ = e.Close(context.Background()) }()
	w, err := NewWorld()
	require.NoError(b, err)
	defer func() { _ = w.Close() }()
	for _, plan := range []string{"copying", "numbering"} {
		for _, n := range []int{1, 64, 1024, 8192} {
			for _, kind := range []string{"guest", "junction"} {
				b.Run(fmt.Sprintf("%s/rows=%d/%s", plan, n, kind), func(b *testing.B) {
					var p *Feed
					if kind == "junction" {
						j := w.NewJunction(strings.TrimSuffix(plan, "ing"))
						defer func() { _ = j.Close() }()
						p = j.Feed
					} else {
						g, err := w.NewProcessor(plan, Modules(e, dir))
						require.NoError(b, err)
						defer func() { _ = g.Close() }()
						p = g.Feed
					}
					p.Prepare([]*batch.Key{w.Key(0)}, n)
					p.Work(10)
					b.ReportAllocs()
					b.ResetTimer()
					before := usage.CPUTime()
					p.Work(b.N)
					b.ReportMetric(float64(usage.CPUTime()-before)/float64(b.N), "cpu-ns/op")
				})
			}
		}
	}
}
