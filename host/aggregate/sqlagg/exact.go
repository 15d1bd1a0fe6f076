// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"
	"slices"
)

// An exact is the number mantissa * 2^exponent. Sums and products of finite floats have this form.
type exact struct {
	mantissa big.Int
	exponent int
}

// maxExponent exceeds the size of any exponent in a product of four floats.
const maxExponent = 4400

// scratch is the working memory of exact arithmetic.
type scratch struct {
	term, factor, product exact
	shifted               big.Int
	rounded               big.Float
}

func (z *exact) setInteger(n int64) *exact {
	z.mantissa.SetInt64(n)
	z.exponent = 0
	return z
}

// setFloat sets z to a finite value.
func (z *exact) setFloat(v float64) *exact {
	const mantissaBits = 53
	if v == 0 {
		return z.setInteger(0)
	}
	fraction, exponent := math.Frexp(v)
	mantissa := int64(fraction * (1 << mantissaBits))
	zeros := bits.TrailingZeros64(uint64(mantissa))
	z.mantissa.SetInt64(mantissa >> zeros)
	z.exponent = exponent - mantissaBits + zeros
	return z
}

func (z *exact) add(x *exact, s *scratch) {
	if x.exponent < z.exponent {
		z.mantissa.Lsh(&z.mantissa, uint(z.exponent-x.exponent))
		z.exponent = x.exponent
	}
	z.mantissa.Add(&z.mantissa, s.shifted.Lsh(&x.mantissa, uint(x.exponent-z.exponent)))
}

// multiplyTerm multiplies s.term by x. It swaps two numbers, because multiplying in place would allocate.
func (s *scratch) multiplyTerm(x *exact) {
	s.product.mantissa.Mul(&s.term.mantissa, &x.mantissa)
	s.product.exponent = s.term.exponent + x.exponent
	s.term, s.product = s.product, s.term
}

// addProduct adds the product of a coefficient and some factors to z.
func (z *exact) addProduct(s *scratch, coefficient int64, factors ...*exact) {
	s.term.setInteger(coefficient)
	for _, x := range factors {
		s.multiplyTerm(x)
	}
	z.add(&s.term, s)
}

// float returns the nearest float64, which may be infinite.
func (z *exact) float(s *scratch) float64 {
	const leastNormalExponent = -1022
	if z.exponent < leastNormalExponent {
		s.rounded.SetPrec(0).SetInt(&z.mantissa)
		v, _ := s.rounded.SetMantExp(&s.rounded, z.exponent).Float64()
		return v
	}
	// The leading bits round as the whole does, if the last of them is set in place of any dropped ones.
	dropped := uint(max(z.mantissa.BitLen()-62, 0))
	leading := s.shifted.Rsh(&z.mantissa, dropped).Int64()
	if z.mantissa.TrailingZeroBits() < dropped {
		leading |= 1
	}
	return math.Ldexp(float64(leading), z.exponent+int(dropped))
}

// A realSum is a sum of floats, or of their products, from which any term can be removed again.
type realSum struct {
	finite exact
	// nonFinite counts the terms that equal each of nonFiniteValues.
	nonFinite [3]int64
}

var nonFiniteValues = [3]float64{math.Inf(1), math.Inf(-1), math.NaN()}

func isFinite(v float64) bool { return math.Abs(v) <= math.MaxFloat64 }

func (r *realSum) reset() {
	r.finite.setInteger(0)
	r.nonFinite = [3]int64{}
}

// add adds weight times the product of the values that factors selects.
func (r *realSum) add(values *[2]float64, factors []int, weight int64, s *scratch) {
	for i, at := range factors {
		switch v := values[at]; {
		case !isFinite(v):
			kind := slices.IndexFunc(nonFiniteValues[:], func(w float64) bool { return cmp.Compare(v, w) == 0 })
			r.nonFinite[kind] += weight
			return
		case i == 0:
			s.term.setFloat(v)
		default:
			s.multiplyTerm(s.factor.setFloat(v))
		}
	}
	if weight != 1 {
		s.multiplyTerm(s.factor.setInteger(weight))
	}
	r.finite.add(&s.term, s)
}

func (r *realSum) merge(other *realSum, s *scratch) {
	r.finite.add(&other.finite, s)
	for i, n := range other.nonFinite {
		r.nonFinite[i] += n
	}
}

// nonFiniteSum returns the sum of the terms that are not finite, which is 0 if there are none.
func (r *realSum) nonFiniteSum() (sum float64) {
	for i, n := range r.nonFinite {
		if n > 0 {
			sum += nonFiniteValues[i]
		}
	}
	return sum
}

// appendState appends the three counts, the exponent and the sign as varints, and then the big-endian
// magnitude with its length. It makes the mantissa odd first, so that equal sums have equal states.
func (r *realSum) appendState(dst []byte) []byte {
	mantissa := &r.finite.mantissa
	zeros := mantissa.TrailingZeroBits()
	mantissa.Rsh(mantissa, zeros)
	r.finite.exponent += int(zeros)
	if mantissa.Sign() == 0 {
		r.finite.exponent = 0
	}
	for _, n := range r.nonFinite {
		dst = binary.AppendVarint(dst, n)
	}
	dst = binary.AppendVarint(binary.AppendVarint(dst, int64(r.finite.exponent)), int64(mantissa.Sign()))
	size := (mantissa.BitLen() + 7) / 8
	dst = append(binary.AppendUvarint(dst, uint64(size)), make([]byte, size)...)
	mantissa.FillBytes(dst[len(dst)-size:])
	return dst
}

func (r *realSum) load(from *reader) {
	for i := range r.nonFinite {
		r.nonFinite[i] = from.varint()
	}
	exponent := from.varint()
	if exponent < -maxExponent || exponent > maxExponent {
		from.fail()
		return
	}
	r.finite.exponent = int(exponent)
	sign := from.varint()
	r.finite.mantissa.SetBytes(from.sized())
	if sign < 0 {
		r.finite.mantissa.Neg(&r.finite.mantissa)
	}
}
