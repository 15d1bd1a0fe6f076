// SPDX-License-Identifier: Apache-2.0

package rowcodec

// zeroSignsModulus is a prime below 2^31 modulo which the powers of two have a long period.
const zeroSignsModulus = 1<<31 - 19

// ZeroSigns distinguishes rows whose keys are equal although their floats differ, as 0 and -0 do. The result has
// one bit for each zero, which is set if that is negative. Beyond 30 zeros, it is a 31-bit hash of those bits.
func (e *Encoder) ZeroSigns(row int) (signs uint32) {
	for i := range e.columns {
		signs = e.columns[i].addZeroSigns(signs, row)
	}
	return signs
}

func (s *source) addZeroSigns(signs uint32, row int) uint32 {
	const orderedZero = 1 << 63
	i := s.offset + row
	switch {
	case s.null(row):
	case s.class == float && s.ordered(i) == orderedZero:
		signBit := s.values[(i+1)*s.width-1] >> 7
		signs = (signs<<1 | uint32(signBit)) % zeroSignsModulus
	case s.class == structure:
		for m := range s.members {
			signs = s.members[m].addZeroSigns(signs, i)
		}
	case s.items != nil:
		for item, to := s.span(i); item < to; item++ {
			signs = s.items.addZeroSigns(signs, item)
		}
	}
	return signs
}
