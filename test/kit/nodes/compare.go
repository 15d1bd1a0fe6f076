// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"slices"
	"testing"
)

// ComparePrevious measures a node of the previous release and one of this release in each iteration of b, in
// alternating order. measure must start the node with the given options. The medians are reported in unit,
// with the median of the ratios. Without NERVIX_PREVIOUS, b is skipped.
func ComparePrevious(b *testing.B, unit string, measure func(Options) float64) {
	var previousOptions Options
	Previous(b)(0, &previousOptions)
	var previous, current, ratios []float64
	for b.Loop() {
		var was, is float64
		if len(ratios)%2 == 0 {
			was = measure(previousOptions)
			is = measure(Options{})
		} else {
			is = measure(Options{})
			was = measure(previousOptions)
		}
		previous, current, ratios = append(previous, was), append(current, is), append(ratios, is/was)
	}
	b.Logf("previous: %.2f, current: %.2f", previous, current)
	b.ReportMetric(0, "ns/op")
	for name, values := range map[string][]float64{"previous-" + unit: previous, unit: current, "x-previous": ratios} {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], name)
	}
}
