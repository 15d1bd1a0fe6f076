// SPDX-License-Identifier: Apache-2.0

package calendar

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// MaxFormatted is the most bytes that a format may produce.
const MaxFormatted = 256

// notation is how a directive is written and read.
type notation uint8

const (
	literal notation = iota
	zeroPadded
	spacePadded
	unpadded
	named
	shortYear      // two digits for a year from 1969 to 2068
	fraction       // exactly width digits
	anyFraction    // writes nine digits, reads one to nine
	dottedFraction // a point and digits, or nothing
	utcOffset
	unixSeconds
	zoneAbbreviation
	zoneName
)

// directive is one piece of a format.
type directive struct {
	notation  notation
	part      Part
	width     int // the most bytes written
	low, high int64
	names     []string // for the values from low on
	text      string   // a literal's text; otherwise the directive as written
}

func number(part Part, width int, low, high int64) directive {
	return directive{notation: zeroPadded, part: part, width: width, low: low, high: high}
}

func names(part Part, width int, low int64, words string) directive {
	d := directive{notation: named, part: part, width: width, low: low}
	for word := range strings.FieldsSeq(words) {
		d.names = append(d.names, word[:min(width, len(word))])
	}
	return d
}

const (
	monthNames = "January February March April May June July August September October November December"
	dayNames   = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday"
)

var directives = map[string]directive{
	"%Y":   number(partYear, 4, 0, 9999),
	"%y":   {notation: shortYear, part: partYear, width: 2},
	"%m":   number(partMonth, 2, 1, 12),
	"%b":   names(partMonth, 3, 1, monthNames),
	"%B":   names(partMonth, 9, 1, monthNames),
	"%d":   number(partDay, 2, 1, 31),
	"%e":   {notation: spacePadded, part: partDay, width: 2, low: 1, high: 31},
	"%j":   number(partDayOfYear, 3, 1, 366),
	"%a":   names(partDayOfWeek, 3, 0, dayNames),
	"%A":   names(partDayOfWeek, 9, 0, dayNames),
	"%u":   number(partISODayOfWeek, 1, 1, 7),
	"%w":   number(partDayOfWeek, 1, 0, 6),
	"%G":   number(partISOYear, 4, 0, 9999),
	"%V":   number(partISOWeek, 2, 1, 53),
	"%H":   number(partHour, 2, 0, 23),
	"%I":   number(partHour12, 2, 1, 12),
	"%p":   names(partPM, 2, 0, "AM PM"),
	"%M":   number(partMinute, 2, 0, 59),
	"%S":   number(partSecond, 2, 0, 59),
	"%f":   {notation: anyFraction, part: partNanosecond, width: 9},
	"%.f":  {notation: dottedFraction, part: partNanosecond, width: 10},
	"%z":   {notation: utcOffset, part: partOffset, width: len("+0100")},
	"%:z":  {notation: utcOffset, part: partOffset, width: len("+01:00")},
	"%::z": {notation: utcOffset, part: partOffset, width: len("+01:00:00")},
	"%s":   {notation: unixSeconds, part: partUnix, width: 11},
	"%Z":   {notation: zoneAbbreviation, width: 6},
	"%Q":   {notation: zoneName, width: 32},
}

var (
	shorthands = map[string]string{"%F": "%Y-%m-%d", "%T": "%H:%M:%S", "%R": "%H:%M", "%n": "\n", "%t": "\t"}
	firstPiece = regexp.MustCompile(`^(?s:[^%]+|%[-.:0-9]{0,4}.?)`)
	tens       = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9}
)

// Format is a compiled strftime format.
type Format struct {
	directives []directive
	longest    int
	has        [partCount]bool
}

// Compile parses a format.
func Compile(text string) (*Format, error) {
	f := &Format{}
	for text != "" {
		piece := firstPiece.FindString(text)
		text = text[len(piece):]
		if long, ok := shorthands[piece]; ok {
			text = long + text
			continue
		}
		d, ok := directives[piece]
		switch {
		case ok:
		case piece[0] != '%' || piece == "%%":
			piece = strings.TrimPrefix(piece, "%")
			d.width = len(piece)
		case len(piece) == 3 && piece[1] == '-' && strings.Contains("mdjVHIMS", piece[2:]):
			d = directives["%"+piece[2:]]
			d.notation = unpadded
		case len(piece) == 3 && piece[1] >= '1' && piece[1] <= '9' && piece[2] == 'f':
			d = directive{notation: fraction, part: partNanosecond, width: int(piece[1] - '0')}
		default:
			return nil, fmt.Errorf("unknown directive %q in the format", piece)
		}
		if f.longest += d.width; f.longest > MaxFormatted {
			return nil, fmt.Errorf("the format can produce more than %d bytes", MaxFormatted)
		}
		if d.notation != literal && d.notation < zoneAbbreviation {
			f.has[d.part] = true
		}
		d.text = piece
		f.directives = append(f.directives, d)
	}
	return f, nil
}

// Longest returns the most bytes that Append adds.
func (f *Format) Longest() int { return f.longest }

// Append formats an instant as the local time of a zone.
func (f *Format) Append(b []byte, t int64, z Zone) []byte {
	local := time.Unix(0, t).In(z.location)
	abbreviation, offset := local.Zone()
	wall, nanos := shift(local, int64(offset)), int64(local.Nanosecond())
	for i := range f.directives {
		switch d := &f.directives[i]; d.notation {
		case literal:
			b = append(b, d.text...)
		case zeroPadded:
			b = appendPadded(b, int64(d.part.ofWall(wall)), d.width, '0')
		case spacePadded:
			b = appendPadded(b, int64(d.part.ofWall(wall)), d.width, ' ')
		case unpadded:
			b = strconv.AppendInt(b, int64(d.part.ofWall(wall)), 10)
		case shortYear:
			b = appendPadded(b, int64(wall.Year()%100), d.width, '0')
		case named:
			b = append(b, d.names[d.part.ofWall(wall)-int(d.low)]...)
		case fraction, anyFraction:
			b = appendPadded(b, nanos/tens[9-d.width], d.width, '0')
		case dottedFraction:
			if nanos != 0 {
				for b = appendPadded(append(b, '.'), nanos, 9, '0'); string(b[len(b)-3:]) == "000"; {
					b = b[:len(b)-3]
				}
			}
		case utcOffset:
			b = d.appendOffset(b, int64(offset))
		case unixSeconds:
			b = strconv.AppendInt(b, local.Unix(), 10)
		case zoneAbbreviation:
			b = append(b, abbreviation...)
		case zoneName:
			b = append(b, z.location.String()...)
		}
	}
	return b
}

func appendPadded(b []byte, n int64, width int, pad byte) []byte {
	for ; width > 1 && n < tens[width-1]; width-- {
		b = append(b, pad)
	}
	return strconv.AppendInt(b, n, 10)
}

var offsetUnits = [...]int64{3600, 60, 1}

// offsetLayout returns the seconds that each two-digit field of an offset counts, and whether
// colons separate the fields.
func (d *directive) offsetLayout() (units []int64, colons bool) {
	n := strings.Count(d.text, ":")
	return offsetUnits[:max(2, n+1)], n > 0
}

func (d *directive) appendOffset(b []byte, offset int64) []byte {
	sign := byte('+')
	if offset < 0 {
		sign, offset = '-', -offset
	}
	b = append(b, sign)
	units, colons := d.offsetLayout()
	for i, unit := range units {
		if i > 0 && colons {
			b = append(b, ':')
		}
		b = appendPadded(b, offset/unit%60, 2, '0')
	}
	return b
}
