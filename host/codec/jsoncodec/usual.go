// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"math"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/internal/simd"
)

// usual reads the values of a field at the leading cursors as long as they have the usual form, and returns their number. The loops may run
// over the end of a payload; no gap fits such a cursor afterwards.
func (d *decoder) usual(index int, live []cursor) int {
	f, c, u := &d.plan.fields[index], &d.cols[index], uncheck(d.buf)
	switch f.form {
	case opJSON:
		return usualValues(u, live, c.spans, f.depth)
	case opEpoch:
		return usualEpochs(d.buf, live, c.u64, f)
	case opString:
		return simd.ReadQuoted(d.buf, live, c.spans)
	case opInt64:
		n := simd.ReadIntegers(d.buf, live, c.u64)
		return n + usualIntegers(u, live[n:], c.u64, f)
	case opInt32:
		return usualIntegers(u, live, c.u32, f)
	case opInt16:
		return usualIntegers(u, live, c.u16, f)
	case opInt8:
		return usualIntegers(u, live, c.data, f)
	case opF64:
		return usualDecimals(u, live, c.u64)
	case opDecimal:
		return usualFixedPoints(u, live, c.decimals, f)
	case opBool:
		return usualBooleans(u, live, c.data)
	case opDatetime:
		return d.days[index].usualTimes(d.buf, live, c.u64)
	default:
		return 0
	}
}

// usualIntegers reads up to 15 digits.
func usualIntegers[T uint8 | uint16 | uint32 | uint64](u unchecked, live []cursor, out []T, f *field) int {
	for k := range live {
		c := &live[k]
		i, most, minus := int(c.At), f.maxPlus, uint64(0)
		if u.byte(i) == '-' {
			i, most, minus = i+1, f.maxMinus, math.MaxUint64
		}
		n, v := digits(u.word(i))
		if n == 8 {
			more, part := digits(u.word(i + 8))
			n, v = 8+more, v*tens[more]+part
		}
		if next := u.byte(i + n); uint(n-1) >= 15 || u.byte(i) == '0' && n > 1 || next == '.' || next|0x20 == 'e' || v > most {
			return k
		}
		out[c.Row], c.At = T((v^minus)-minus), uint32(i+n)
	}
	return len(live)
}

// usualDecimals reads up to seven digits on either side of the point, by one exact division.
func usualDecimals(u unchecked, live []cursor, out []uint64) int {
	for k := range live {
		c := &live[k]
		i, sign := int(c.At), uint64(0)
		if u.byte(i) == '-' {
			i, sign = i+1, 1<<63
		}
		n, whole := digits(u.word(i))
		if uint(n-1) >= 7 || u.byte(i) == '0' && n > 1 {
			return k
		}
		points, part := 0, uint64(0)
		if i += n; u.byte(i) == '.' {
			if points, part = digits(u.word(i + 1)); uint(points-1) >= 7 {
				return k
			}
			i += 1 + points
		}
		if u.byte(i)|0x20 == 'e' {
			return k
		}
		out[c.Row], c.At = math.Float64bits(float64(int64(whole*tens[points]+part))/exact64[points])|sign, uint32(i)
	}
	return len(live)
}

// boolWords are `false` and `true`.
var boolWords = [2]uint64{0x65736c6166, 0x65757274}

// usualBooleans does not branch on the value, which nobody can predict.
func usualBooleans(u unchecked, live []cursor, out []byte) int {
	for k := range live {
		c := &live[k]
		w := u.word(int(c.At))
		v := w >> 4 & 1 // the bit that tells t from f
		if (w^boolWords[v])<<(24+8*v) != 0 {
			return k
		}
		b := &out[c.Row>>3]
		*b = *b&^(1<<(c.Row&7)) | byte(v)<<(c.Row&7)
		c.At += 5 - uint32(v)
	}
	return len(live)
}

// day is the date and offset of the last time of a field, as vtime.Parse judged them.
type day struct {
	date0, date1 uint64 // `"2006-01-02T`, overlapping
	zone         uint64 // `Z"` or `+01:00"`, and whatever followed
	zoneBytes    int    // 0: no day yet
	midnight     int64
}

// usualTimes reads times with up to nine digits of fraction. The calendar is only asked when date or offset change.
func (y *day) usualTimes(buf []byte, live []cursor, out []uint64) int {
	u := uncheck(buf)
	for k := range live {
		c := &live[k]
		i := int(c.At)
		t := u.word(i+12) ^ 0x30303a30303a3030 // hh:mm:ss
		pairs := t*10 + t>>8
		h, m, s := pairs&0xff, pairs>>24&0xff, pairs>>48&0xff
		if (t+0x7676007676007676|t)&highs|t&0x0000ff0000ff0000 != 0 || h > 23 || m > 59 || s > 59 {
			return k
		}
		ns, zone := (h*3600+m*60+s)*1e9, i+20
		if u.byte(zone) == '.' {
			n, part := digits(u.word(zone + 1))
			if ninth := u.byte(zone+9) - '0'; n == 8 && ninth <= 9 {
				n, part = 9, part*10+uint64(ninth)
			} else if n == 0 {
				return k
			}
			ns, zone = ns+part*tens[9-n], zone+1+n
		}
		other := (u.word(i) ^ y.date0) | (u.word(i+4) ^ y.date1) | (u.word(zone)^y.zone)<<(-8*y.zoneBytes&63)
		if (other != 0 || y.zoneBytes == 0) && !y.change(buf, i, zone, int64(ns)) {
			return k
		}
		out[c.Row], c.At = uint64(y.midnight)+ns, uint32(zone+y.zoneBytes)
	}
	return len(live)
}

// change takes the day of the time at i, unless it is none or a part of that day is out of range.
func (y *day) change(buf []byte, i, zone int, sinceMidnight int64) bool {
	quote := zone + 1
	if buf[quote] != '"' {
		quote = zone + 6
	}
	ns, flaw := vtime.Parse(buf[i+1 : quote])
	if buf[i] != '"' || buf[quote] != '"' || flaw != vtime.Sound || ns < math.MinInt64+86400e9 || ns > math.MaxInt64-86400e9 {
		return false
	}
	*y = day{load(buf, i), load(buf, i+4), load(buf, zone), quote + 1 - zone, ns - sinceMidnight}
	return true
}
