// SPDX-License-Identifier: Apache-2.0

package jsoncodec

// A usual value has at most usualDepth levels, plain strings, numbers without an exponent, and no space but a blank behind a comma or colon.
const usualDepth = 32

const nullWord = 0x6c6c756e

// usualValues passes the leading usual values of any type within depth levels. Unless spans is nil, it notes them there and stops at null.
func usualValues(u unchecked, live []cursor, spans []span, depth int) int {
	if depth+usualDepth > maxDepth {
		return 0
	}
	for k := range live {
		c := &live[k]
		next := u.passValue(int(c.At), int(c.End))
		if next < 0 || spans != nil && u.byte(int(c.At)) == 'n' {
			return k
		}
		if spans != nil {
			spans[c.Row] = newSpan(int(c.At), next, false)
		}
		c.At = uint32(next)
	}
	return len(live)
}

// passValue returns what is behind the usual value at i, which may be a few bytes behind end; -1 if there is none.
func (u unchecked) passValue(i, end int) int {
	open, key := uint64(1), false // below its highest bit, open has one for each level: 1 for an object
	for i < end {
		switch c := u.byte(i); {
		case c == '"':
			m := stops(u.word(i + 1))
			for ; m == 0 && i < end; m = stops(u.word(i + 1)) {
				i += 8
			}
			if i += first(m) + 2; u.byte(i-1) != '"' || key && u.byte(i) != ':' {
				return -1
			}
			if key {
				i, key = u.passSign(i), false
				continue
			}
		case key || open >= 1<<usualDepth:
			return -1
		case c|0x20 != '{': // nor '['
			if i = u.passBare(i); i < 0 {
				return -1
			}
		case u.byte(i+1) == c+2:
			i += 2
		default:
			i, open, key = i+1, open<<1|uint64(c>>5&1), c == '{'
			continue
		}
		for open > 1 && i < end && u.byte(i) == ']'|byte(open&1)<<5 {
			i, open = i+1, open>>1
		}
		if open == 1 {
			return i
		}
		if u.byte(i) != ',' {
			return -1
		}
		i, key = u.passSign(i), open&1 == 1
	}
	return -1
}

func (u unchecked) passSign(i int) int {
	if u.byte(i+1) == ' ' {
		return i + 2
	}
	return i + 1
}

// passBare passes a word, or a number with up to 23 digits on either side of the point; -1 if there is none.
func (u unchecked) passBare(i int) int {
	switch w := u.word(i); {
	case uint32(w) == nullWord || (w^boolWords[1])<<32 == 0:
		return i + 4
	case (w^boolWords[0])<<24 == 0:
		return i + 5
	case byte(w) == '-':
		i++
	}
	n := u.countDigits(i)
	if n == 0 || n > 1 && u.byte(i) == '0' {
		return -1
	}
	if i += n; u.byte(i) == '.' {
		n = u.countDigits(i + 1)
		i += 1 + n
	}
	if n == 0 || u.byte(i)|0x20 == 'e' {
		return -1
	}
	return i
}

// countDigits is 0 for more than 23.
func (u unchecked) countDigits(i int) int {
	for n := 0; n < 24; n += 8 {
		v := u.word(i+n) ^ zeros
		if m := (v + 0x7676767676767676 | v) & highs; m != 0 {
			return n + first(m)
		}
	}
	return 0
}
