// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

var errMismatch = unparsable("the text is no valid time that matches the template")

// A templateReader reads a text by a template of to_date or to_timestamp.
type templateReader struct {
	text, rest string
	// surplus is the number of spaces and separators since the last field, less those of the template.
	surplus int
	// values has the fields so far. Those that mean the same, such as MON and MM, share a key.
	values map[string]int
	err    error
}

// toTimestamp returns the text of a timestamp, with an offset if the template has one. As in PostgreSQL,
// either of the text and the template may end before the other.
func toTimestamp(c *Call) (string, error) {
	parts, err := c.parseTemplate()
	r := templateReader{text: c.Args[0], rest: c.Args[0], values: map[string]int{}, err: err}
	for i := 0; i < len(parts) && r.rest != "" && r.err == nil; i++ {
		if i == 0 || parts[i].field != "" {
			r.skipSpaces()
		}
		if parts[i].field == "" {
			r.skipCharacter(parts[i])
			continue
		}
		r.readField(parts[i], i+1 < len(parts) && parts[i+1].startsWithDigit())
		r.surplus = 0
		r.skipSpaces()
	}
	day, validDay := r.day()
	clock, validClock := r.timeOfDay()
	if r.err != nil || !validDay || !validClock {
		return "", cmp.Or(r.err, errMismatch)
	}
	if r.has("precision") {
		// A half is rounded away from the year 2000, and to_date ignores a carry into the next day.
		unit := time.Duration(powerOfTen(9 - r.values["precision"]))
		if clock%unit == unit/2 && day.Year() <= 2000 || clock.Round(unit) == 24*time.Hour {
			return "", invalid("the template has too few decimal places for this time; write US instead of FF")
		}
		clock = clock.Round(unit)
	}
	text := day.Add(clock).Format(timestampLayout)
	if r.has("TZH") || r.has("TZM") {
		text += fmt.Sprintf("%c%02d:%02d", cmp.Or(r.values["sign"], '+'), r.values["TZH"], r.values["TZM"])
	}
	return text, nil
}

func (p templatePart) startsWithDigit() bool {
	return fieldWidths[p.field] > 0 || p.field == "TZM" || leadingDigits(p.text) != ""
}

func leadingDigits(text string) string {
	return text[:len(text)-len(strings.TrimLeft(text, "0123456789"))]
}

func startsWithSeparator(text string) bool {
	return strings.IndexAny(text[:min(len(text), 1)], whitespace+punctuation) == 0
}

func (r *templateReader) skipSpaces() {
	trimmed := strings.TrimLeft(r.rest, whitespace)
	r.surplus += len(r.rest) - len(trimmed)
	r.rest = trimmed
}

// skipCharacter lets a separator of the template match any separator or none, and other text any character.
func (r *templateReader) skipCharacter(p templatePart) {
	isSeparator := !p.quoted && startsWithSeparator(p.text)
	if isSeparator && !startsWithSeparator(r.rest) || !isSeparator && r.surplus > 0 {
		r.surplus--
	} else {
		_, r.rest = cutCharacters(r.rest, 1)
	}
}

func (r *templateReader) has(key string) bool {
	_, found := r.values[key]
	return found
}

func (r *templateReader) set(key string, value int) {
	if r.has(key) {
		r.err = errMismatch
	}
	r.values[key] = value
}

// readField reads one field. beforeDigits means that only its width tells where a number ends.
func (r *templateReader) readField(p templatePart, beforeDigits bool) {
	switch p.field {
	case "MONTH", "MON":
		r.set("MM", 1+r.readName(monthNames, p.field == "MON"))
	case "DAY", "DY":
		r.set("D", 1+r.readName(dayNames, p.field == "DY"))
	case "AM", "PM", "A.M.", "P.M.":
		r.set("PM", r.readName([]string{"A" + p.field[1:], "P" + p.field[1:]}, false))
	case "AD", "BC":
		r.readName([]string{"AD"}, false)
	case "TZH":
		// A minus that was skipped as a surplus separator is the sign.
		if strings.IndexAny(r.rest, "+-") == 0 {
			r.set("sign", int(r.rest[0]))
			r.rest = r.rest[1:]
		} else if r.surplus > 0 && strings.HasSuffix(r.text, "-"+r.rest) {
			r.set("sign", '-')
		}
		r.readNumber(p, beforeDigits)
	case "YYYY", "YYY", "YY", "Y", "IYYY", "IYY", "IY", "I", "Q", "MM", "IW", "DDD", "IDDD", "DD", "ID",
		"HH24", "HH12", "HH", "MI", "SS", "MS", "US", "TZM", "SSSS", "SSSSS", "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		r.readNumber(p, beforeDigits)
	default:
		r.err = errTemplate
	}
}

func (r *templateReader) readName(names []string, abbreviated bool) int {
	for i, name := range names {
		if abbreviated {
			name = name[:3]
		}
		if len(r.rest) >= len(name) && strings.EqualFold(r.rest[:len(name)], name) {
			r.rest = r.rest[len(name):]
			return i
		}
	}
	r.err = errMismatch
	return 0
}

func (r *templateReader) readNumber(p templatePart, beforeDigits bool) {
	digits, width := leadingDigits(r.rest), cmp.Or(fieldWidths[p.field], 2)
	if strings.HasPrefix(p.field, "FF") && !beforeDigits { // further digits are rounded away
		width = fieldWidths["US"]
	}
	if strings.HasPrefix(p.field, "SSSS") && beforeDigits {
		r.err = errTemplate
		return
	}
	fixed := beforeDigits && !p.unpadded && p.ordinal == ""
	if fixed && len(digits) > width {
		digits = digits[:width]
	}
	if digits == "" || len(digits) > 6 || fixed && len(digits) < width || p.isFraction() && len(digits) > width {
		r.err = errMismatch
		return
	}
	_, r.rest = cutCharacters(r.rest[len(digits):], int64(len(p.ordinal)))

	key, n := p.field, digitsValue(digits)
	switch key {
	case "YYY", "YY", "Y", "IYY", "IY", "I":
		key = key[:1] + "YYY"
		if len(digits) < 4 {
			n = nearestYear(n)
		}
	case "MS", "US":
		n *= powerOfTen(6 - len(digits))
	case "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		key, n = "US", n*powerOfTen(6-len(digits))
		r.set("precision", fieldWidths[p.field])
	case "SSSS", "SSSSS":
		r.set("HH24", n/3600)
		r.set("MI", n/60%60)
		key, n = "SS", n%60
	case "HH", "HH12":
		key = "HH24"
		r.set("HH12", n)
	}
	r.set(key, n)
}

// day returns the date, which has either the fields of ISO 8601's weeks or those of the calendar.
func (r *templateReader) day() (_ time.Time, valid bool) {
	hasAny := func(keys string) bool { return slices.ContainsFunc(strings.Fields(keys), r.has) }
	orFirst := func(key string) int { return cmp.Or(r.values[key], 1) }
	if hasAny("IYYY IW ID IDDD") {
		january4, valid := makeDate(r.values["IYYY"], 1, 4) // it is always in the first week
		days := cmp.Or(r.values["IDDD"], 7*(r.values["IW"]-1)+orFirst("ID"))
		valid = valid && !hasAny("YYYY MM DD DDD D") && r.has("IDDD") != hasAny("IW ID") && r.values["ID"] <= 7
		return january4.AddDate(0, 0, days-isoWeekday(january4)), valid && days > 0 && days <= 53*7
	}
	day, valid := makeDate(r.values["YYYY"], orFirst("MM"), orFirst("DD"))
	if r.has("DDD") {
		day = day.AddDate(0, 0, r.values["DDD"]-1)
		valid = valid && !hasAny("MM DD") && day.Year() == r.values["YYYY"]
	}
	return day, valid
}

func (r *templateReader) timeOfDay() (_ time.Duration, valid bool) {
	hour, minute, second, micros := r.values["HH24"], r.values["MI"], r.values["SS"], r.values["MS"]+r.values["US"]
	if r.has("HH12") || r.has("PM") {
		if hour < 1 || hour > 12 {
			return 0, false
		}
		hour = hour%12 + 12*r.values["PM"]
	}
	clock := time.Duration(hour*3600+minute*60+second)*time.Second + time.Duration(micros)*time.Microsecond
	return clock, hour < 24 && minute < 60 && second < 60 && micros < 1e6
}
