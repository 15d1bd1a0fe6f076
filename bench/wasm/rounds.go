// SPDX-License-Identifier: Apache-2.0

package main

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/test/kit/usage"
)

// contender is one way to do what is compared.
type contender struct {
	name string
	work func(n int) // does it n times
}

// figure is what one contender needs for one piece of work; times are of processors.
type figure struct {
	name    string
	ns, low float64   // median and tenth percentile
	all     []float64 // by round
}

// take is how long one contender works in one round.
const take = 12 * time.Millisecond

// compare lets contenders take turns, so that a busy machine slows all alike.
func compare(rounds int, contenders []contender) []figure {
	out := make([]figure, len(contenders))
	counts := make([]int, len(contenders))
	for k, c := range contenders {
		out[k].name = c.name
		counts[k] = calibrate(c)
	}
	for range rounds {
		for k, c := range contenders {
			before := usage.CPUTime()
			c.work(counts[k])
			out[k].all = append(out[k].all, float64(usage.CPUTime()-before)/float64(counts[k]))
		}
	}
	for k := range out {
		out[k].ns, out[k].low = quantiles(out[k].all)
	}
	return out
}

// calibrate warms a contender up and finds how often it works in the time of a round.
func calibrate(c contender) int {
	for n := 1; ; n *= 2 {
		began := osclock.Mono()
		c.work(n)
		if took := osclock.Mono().Sub(began); took > take/4 {
			return max(1, int(float64(n)*float64(take)/float64(took)))
		}
	}
}

func quantiles(all []float64) (median, low float64) {
	s := slices.Clone(all)
	slices.Sort(s)
	return s[len(s)/2], s[len(s)/10]
}

// times is the median over the rounds of how many times another's work a figure takes.
func (f figure) times(o figure) float64 {
	ratios := make([]float64, len(f.all))
	for i := range ratios {
		ratios[i] = f.all[i] / o.all[i]
	}
	median, _ := quantiles(ratios)
	return median
}
