// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"math"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// The sums that statistics keep. Each element lists the arguments whose product is summed.
var (
	fourthPower = [][]int{{0}, {0, 0}, {0, 0, 0}, {0, 0, 0, 0}}
	thirdPower  = fourthPower[:3]
	secondPower = fourthPower[:2]
	firstPower  = fourthPower[:1]
	pairs       = [][]int{{0}, {0, 0}, {1}, {1, 1}, {0, 1}}
)

// Indexes into pairs.
const (
	secondArgument = 2
	mixedProduct   = 4
)

// moments has the sums of at least one row. Deviations from the mean are computed from them without
// rounding, so large values do not cancel small differences.
type moments struct {
	count   int64
	sums    []realSum
	scratch *scratch
}

// A formula computes a statistic. ok is false if that is null.
type formula func(moments) (v float64, ok bool)

func statistic(terms [][]int, compute formula) func(*Aggregate) error {
	return func(a *Aggregate) error {
		a.Type = types.Of(types.F64)
		a.reals = len(terms)
		offsets := [2]int{0, a.argTypes[0].FixedBytes()}
		a.add = func(t *totals, encoded []byte, weight int64) {
			var values [2]float64
			for i := range a.argTypes {
				values[i] = readFloat(&a.argTypes[i], encoded[offsets[i]:])
			}
			for i, factors := range terms {
				t.reals[i].add(&values, factors, weight, &t.scratch)
			}
		}
		a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
			if v, ok := compute(moments{acc.count, acc.totals.reals, &acc.totals.scratch}); ok {
				dst = appendFloat(dst, v)
			}
			return dst, nil
		}
		return nil
	}
}

func squareRoot(f formula) formula {
	return func(m moments) (float64, bool) {
		v, ok := f(m)
		return math.Sqrt(v), ok
	}
}

// ofSecond applies a formula of one argument to the second of a pair.
func ofSecond(f formula) formula { return func(m moments) (float64, bool) { return f(m.second()) } }

func (m moments) second() moments { return moments{m.count, m.sums[secondArgument:], m.scratch} }

func (m moments) n() float64 { return float64(m.count) }

// central returns the sum of a power of the deviations from the mean. The power is 2, 3 or 4.
func (m moments) central(power int) float64 {
	if m.sums[0].nonFiniteSum() != 0 {
		return math.NaN()
	}
	// The binomial expansion is multiplied by n^(power-1), so that it needs no division.
	var total exact
	s, n := m.scratch, new(exact).setInteger(m.count)
	s1, s2 := &m.sums[0].finite, &m.sums[1].finite
	switch power {
	case 2:
		total.addProduct(s, 1, n, s2)
		total.addProduct(s, -1, s1, s1)
	case 3:
		total.addProduct(s, 1, n, n, &m.sums[2].finite)
		total.addProduct(s, -3, n, s1, s2)
		total.addProduct(s, 2, s1, s1, s1)
	case 4:
		total.addProduct(s, 1, n, n, n, &m.sums[3].finite)
		total.addProduct(s, -4, n, n, s1, &m.sums[2].finite)
		total.addProduct(s, 6, n, s1, s1, s2)
		total.addProduct(s, -3, s1, s1, s1, s1)
	}
	return total.float(s) / math.Pow(m.n(), float64(power-1))
}

// spread returns the sum of the squared deviations. It is 0 for a single value, even an infinite one.
func (m moments) spread() float64 {
	if m.count == 1 {
		return 0
	}
	return m.central(2)
}

// jointSpread returns the sum of the products of the deviations of a pair.
func (m moments) jointSpread() float64 {
	if m.sums[mixedProduct].nonFiniteSum() != 0 {
		return math.NaN()
	}
	var total exact
	total.addProduct(m.scratch, m.count, &m.sums[mixedProduct].finite)
	total.addProduct(m.scratch, -1, &m.sums[0].finite, &m.sums[secondArgument].finite)
	return total.float(m.scratch) / m.n()
}

func (m moments) total() float64 {
	if v := m.sums[0].nonFiniteSum(); v != 0 {
		return v
	}
	return m.sums[0].finite.float(m.scratch)
}

// The methods below are formulas.

func (m moments) sum() (float64, bool)      { return m.total(), true }
func (m moments) average() (float64, bool)  { return m.total() / m.n(), true }
func (m moments) squares() (float64, bool)  { return m.spread(), true }
func (m moments) products() (float64, bool) { return m.jointSpread(), true }

func (m moments) populationVariance() (float64, bool)   { return m.spread() / m.n(), true }
func (m moments) sampleVariance() (float64, bool)       { return m.spread() / (m.n() - 1), m.count > 1 }
func (m moments) populationCovariance() (float64, bool) { return m.jointSpread() / m.n(), true }
func (m moments) sampleCovariance() (float64, bool) {
	return m.jointSpread() / (m.n() - 1), m.count > 1
}

func (m moments) standardError() (float64, bool) {
	return math.Sqrt(m.central(2)/m.n()) / math.Sqrt(m.n()), true
}

func (m moments) skewness() (float64, bool) {
	n := m.n()
	variance := m.spread() / n
	population := m.central(3) / n / variance / math.Sqrt(variance)
	return population * math.Sqrt(n*(n-1)) / (n - 2), n > 2 && variance != 0
}

func (m moments) populationKurtosis() (float64, bool) {
	spread := m.spread()
	return m.n()*m.central(4)/spread/spread - 3, spread != 0
}

func (m moments) sampleKurtosis() (float64, bool) {
	n := m.n()
	population, ok := m.populationKurtosis()
	return (n - 1) * (float64((n+1)*population) + 6) / ((n - 2) * (n - 3)), ok && n > 3
}

func (m moments) correlation() (float64, bool) {
	n := m.n()
	r := m.jointSpread() / n / (math.Sqrt(m.spread()/n) * math.Sqrt(m.second().spread()/n))
	return max(-1, min(r, 1)), true
}

func (m moments) slope() (float64, bool) { return m.jointSpread() / m.second().spread(), true }

func (m moments) intercept() (float64, bool) {
	slope, _ := m.slope()
	return m.total()/m.n() - float64(slope*(m.second().total()/m.n())), !math.IsNaN(slope)
}

func (m moments) determination() (float64, bool) {
	r, _ := m.correlation()
	if m.spread() == 0 {
		r = 1
	}
	return r * r, m.second().spread() != 0
}
