// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/flow/recycler"
	"github.com/nervix-go/nervix/test/kit/usage"
)

// BenchmarkWays has the general way as its baseline.
func BenchmarkWays(b *testing.B) {
	p, alloc := mustBind(b, Strict, eventBinding), &recycler.Allocator{}
	for _, c := range []struct {
		name   string
		orders int
		text   string
	}{{"one-shape", 1, "alpha "}, {"four-shapes", 4, "alpha "}, {"no-shape", 1024, "alpha "}, {"not-ascii", 1, "grün "}} {
		column := payloadColumn(events(1024, c.orders, c.text)...)
		for _, w := range newWays(p) {
			decoded, _ := w.roundTrip(b, column)
			record := array.NewRecordBatch(p.schema.Arrow(), decoded.Columns, 1024)
			w.measure(b, "decode/"+c.name, column, func() {
				out, _ := w.d.Decode(alloc, column, nil)
				out.Release()
			})
			if c.orders == 1 {
				w.measure(b, "encode/"+c.name, column, func() {
					out, _ := w.e.Encode(alloc, record, nil)
					out.Release()
				})
			}
		}
	}
}

func (w way) measure(b *testing.B, name string, column *array.Binary, work func()) {
	b.Run(name+"/"+w.name, func(b *testing.B) {
		defer w.enter()()
		before := usage.CPUTime()
		for b.Loop() {
			work()
		}
		b.ReportMetric(float64(len(column.ValueBytes())*b.N)*1e3/float64(usage.CPUTime()-before), "MB/cpu-s")
	})
}
