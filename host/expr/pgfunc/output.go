// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/calendar"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// output converts the text that DuckDB's dialect gives a value to one of PostgreSQL's formats.
func output(c *Call) (string, error) {
	text, format := c.Args[0], c.Args[1]
	switch format {
	case "json string":
		return string(appendJSONString(nil, text)), nil
	case "float4", "float4 numeric":
		return floatOutput(text, format, 32, 6)
	case "float8", "float8 numeric":
		return floatOutput(text, format, 64, 15)
	case "interval", "iso interval":
		v, err := sqltime.ParseInterval([]byte(text), true)
		if err != nil {
			return "", errInterval
		}
		if format == "interval" {
			return string(AppendInterval(nil, v)), nil
		}
		return string(AppendISOInterval(nil, v)), nil
	}

	// The remaining formats are those of a timestamp or timestamptz.
	if _, ok := sqltime.ParseInfinity([]byte(text)); ok {
		return text, nil
	}
	instant, err := sqltime.ParseInstant([]byte(text))
	typeName, inJSON := strings.CutPrefix(format, "json ")
	switch {
	case err != nil:
		return "", errTimestamp
	case typeName == "timestamp":
		return string(AppendLocalTime(nil, instant, inJSON)), nil
	}
	return string(AppendInstant(nil, instant, LoadZone(c.Args[2]), inJSON)), nil
}

// floatOutput prints a float. For a cast to numeric, it keeps only the given significant digits.
func floatOutput(text, format string, bits, digits int) (string, error) {
	x, err := strconv.ParseFloat(strings.Replace(text, "-nan", "nan", 1), bits)
	switch {
	case err != nil:
		return "", errNumber
	case strings.HasSuffix(format, "numeric"):
		return PlainNumber(strconv.FormatFloat(x, 'g', digits, 64))
	}
	return string(AppendFloat(nil, x, bits)), nil
}

// AppendInstant appends a timestamptz as it is shown in a zone. In JSON, a T precedes the time of
// day, and the offset always has minutes.
func AppendInstant(dst []byte, instant time.Time, zone calendar.Zone, inJSON bool) []byte {
	offset := int(zone.Wall(instant).Sub(instant) / time.Second)
	layout := localLayout(inJSON)
	switch {
	case offset%60 != 0:
		layout += "-07:00:00"
	case offset%3600 != 0 || inJSON:
		layout += "-07:00"
	default:
		layout += "-07"
	}
	return appendWithEra(dst, instant.In(time.FixedZone("", offset)), layout)
}

// AppendLocalTime is AppendInstant for a timestamp, which has no offset.
func AppendLocalTime(dst []byte, t time.Time, inJSON bool) []byte {
	return appendWithEra(dst, t.UTC(), localLayout(inJSON))
}

func localLayout(inJSON bool) string {
	if inJSON {
		return "2006-01-02T15:04:05.999999"
	}
	return timestampLayout
}

// appendWithEra is time.Time.AppendFormat for a layout that starts with the year. It writes the year 0 as 1 BC.
func appendWithEra(dst []byte, t time.Time, layout string) []byte {
	if t.Year() > 0 {
		return t.AppendFormat(dst, layout)
	}
	dst = fmt.Appendf(dst, "%04d", 1-t.Year())
	return append(t.AppendFormat(dst, strings.TrimPrefix(layout, "2006")), " BC"...)
}

// AppendFloat appends the shortest text that reads back exactly, with an exponent where PostgreSQL has one.
func AppendFloat(dst []byte, x float64, bits int) []byte {
	low, high := 1e-4, 1e15
	if bits == 32 {
		low, high = float64(float32(1e-4)), 1e6
	}
	switch abs := math.Abs(x); {
	case math.IsInf(x, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(x, -1):
		return append(dst, "-Infinity"...)
	case abs != 0 && abs < low || abs >= high:
		return appendScientific(dst, x, bits)
	}
	return strconv.AppendFloat(dst, x, 'f', -1, bits)
}

// appendScientific appends the fewest digits that are nearer to x than to its neighbours. Package
// strconv also takes those that lie exactly halfway, which only happens to large integers.
func appendScientific(dst []byte, x float64, bits int) []byte {
	text := strconv.FormatFloat(x, 'e', -1, bits)
	if abs := math.Abs(x); abs < 1e6 || abs > 1e45 {
		return append(dst, text...)
	}
	for digits := max(strings.IndexByte(strings.TrimPrefix(text, "-"), 'e')-1, 1); isHalfway(text, x, bits); digits++ {
		text = strconv.FormatFloat(x, 'e', digits, bits)
	}
	return append(dst, text...)
}

// isHalfway reports whether a number lies exactly between x and another float.
func isHalfway(number string, x float64, bits int) bool {
	mirrored, _ := new(big.Rat).SetString(number)
	mirrored.Sub(mirrored.Add(mirrored, mirrored), new(big.Rat).SetFloat64(x))
	other, exact := mirrored.Float64()
	return exact && other != x && (bits == 64 || float64(float32(other)) == other)
}

// AppendInterval uses the IntervalStyle postgres, in which a positive part after a negative one has a sign.
func AppendInterval(dst []byte, v temporal.Interval) []byte {
	start, plus := len(dst), ""
	for i, count := range [...]int32{v.Months / 12, v.Months % 12, v.Days} {
		if count == 0 {
			continue
		}
		if count > 0 {
			dst, plus = append(dst, plus...), ""
		} else {
			plus = "+"
		}
		dst = strconv.AppendInt(dst, int64(count), 10)
		dst = append(dst, [...]string{" year", " mon", " day"}[i]...)
		if count != 1 {
			dst = append(dst, 's')
		}
		dst = append(dst, ' ')
	}
	switch nanos := v.Nanoseconds / 1000 * 1000; {
	case nanos < 0:
		return temporal.AppendClock(append(dst, '-'), uint64(-nanos))
	case nanos > 0 || len(dst) == start:
		return temporal.AppendClock(append(dst, plus...), uint64(nanos))
	}
	return dst[:len(dst)-1]
}

// AppendISOInterval uses the IntervalStyle iso_8601, as in P1Y2M3DT4H5M6.5S.
func AppendISOInterval(dst []byte, v temporal.Interval) []byte {
	micros := v.Nanoseconds / 1000
	if v.Months == 0 && v.Days == 0 && micros == 0 {
		return append(dst, "PT0S"...)
	}
	appendPart := func(count float64, unit byte) {
		if count != 0 {
			dst = append(strconv.AppendFloat(dst, count, 'f', -1, 64), unit)
		}
	}
	dst = append(dst, 'P')
	appendPart(float64(v.Months/12), 'Y')
	appendPart(float64(v.Months%12), 'M')
	appendPart(float64(v.Days), 'D')
	if micros != 0 {
		dst = append(dst, 'T')
	}
	appendPart(float64(micros/3600e6), 'H')
	appendPart(float64(micros/60e6%60), 'M')
	appendPart(float64(micros%60e6)/1e6, 'S')
	return dst
}

var arrayEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func quoteArrayElement(c *Call) (string, error) {
	text := c.Args[0]
	if text == "" || strings.EqualFold(text, "NULL") || strings.ContainsAny(text, `{},"\`+whitespace) {
		return `"` + arrayEscapes.Replace(text) + `"`, nil
	}
	return text, nil
}
