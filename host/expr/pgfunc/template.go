// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
)

// A templatePart is a field or one character of a template for times.
type templatePart struct {
	// field is in upper case, and empty for a character. text is either as it was written.
	field, text string
	// unpadded is the prefix FM, and ordinal the suffix TH or th.
	unpadded bool
	ordinal  string
	quoted   bool
}

// templateFields has the longer of two fields with the same start first.
const templateFields = `A\.D\.|B\.C\.|[AP]\.M\.|AD|BC|[AP]M|CC|DAY|DDD|DD|DY|D|FF[1-6]|FX|HH24|HH12|HH|IDDD|ID|IW|IY{0,3}|J|` +
	`MI|MM|MONTH|MON|MS|OF|Q|RM|SSSSS?|SS|TZH|TZM|TZ|US|WW|W|Y,YYY|Y{1,4}`

var (
	templateToken = regexp.MustCompile(`(?s)^(FM|fm|TM|tm)?(?:(Month|Mon|Day|Dy|` + templateFields + `|` +
		strings.ToLower(templateFields) + `)(TH|th|SP)?|"((?:[^"\\]|\\.)*)"|\\?(")|(.)|$)`)

	errTemplate = invalid("the template has a field or a combination of fields that is not supported")
)

// parseTemplate returns the parts of the second argument. It keeps those of the previous row.
func (c *Call) parseTemplate() ([]templatePart, error) {
	if c.Args[1] == c.templateText {
		return c.template, nil
	}
	var parts []templatePart
	for rest := c.Args[1]; rest != ""; {
		token := templateToken.FindStringSubmatch(rest)
		prefix, field, suffix, quoted, character := strings.ToUpper(token[1]), token[2], token[3], token[4], token[5]+token[6]
		unclosed := token[0] == token[1]+`"`
		if prefix == "TM" || suffix == "SP" || unclosed || len(rest) > maxPatternBytes {
			return nil, errTemplate
		}
		rest = rest[len(token[0]):]
		for _, r := range escapedCharacter.ReplaceAllString(quoted, "$1") {
			parts = append(parts, templatePart{text: string(r), quoted: true})
		}
		if field+character != "" {
			parts = append(parts, templatePart{
				field: strings.ToUpper(field), text: field + character, unpadded: prefix == "FM", ordinal: suffix,
			})
		}
	}
	c.template, c.templateText = parts, c.Args[1]
	return parts, nil
}

// fieldWidths has the number of digits of each numeric field.
var fieldWidths = map[string]int{
	"YYYY": 4, "YYY": 3, "YY": 2, "Y": 1, "IYYY": 4, "IYY": 3, "IY": 2, "I": 1, "CC": 2, "Q": 1, "MM": 2,
	"WW": 2, "IW": 2, "W": 1, "DDD": 3, "IDDD": 3, "DD": 2, "D": 1, "ID": 1, "J": 1,
	"HH24": 2, "HH12": 2, "HH": 2, "MI": 2, "SS": 2, "SSSS": 1, "SSSSS": 1,
	"MS": 3, "US": 6, "FF1": 1, "FF2": 2, "FF3": 3, "FF4": 4, "FF5": 5, "FF6": 6,
}

func (p templatePart) isFraction() bool {
	return p.field == "MS" || p.field == "US" || strings.HasPrefix(p.field, "FF")
}

// number prints the value of a numeric field, which is not negative.
func (p templatePart) number(n int) string {
	width := fieldWidths[p.field]
	if p.unpadded && !p.isFraction() {
		width = 0
	}
	return fmt.Sprintf("%0*d%s", width, n, inCaseOf(p.ordinal, ordinalSuffix(n)[:len(p.ordinal)]))
}

// ordinalSuffix returns the English suffix of a number that is not negative, such as nd for 22.
func ordinalSuffix(n int) string {
	if n%10 < 4 && n%100/10 != 1 {
		return [...]string{"th", "st", "nd", "rd"}[n%10]
	}
	return "th"
}

// name prints the value of any other field, padded to a width.
func (p templatePart) name(text string, width int) string {
	if p.unpadded {
		width = 0
	}
	return fmt.Sprintf("%-*s", width, inCaseOf(p.text, text))
}

// inCaseOf converts a text to upper or lower case if an example has only that.
func inCaseOf(example, text string) string {
	switch example {
	case strings.ToUpper(example):
		return strings.ToUpper(text)
	case strings.ToLower(example):
		return strings.ToLower(text)
	}
	return text
}

// timeToChar is to_char for a timestamptz in a zone, or for a timestamp if the zone is empty.
func timeToChar(c *Call) (string, error) {
	if _, ok := sqltime.ParseInfinity([]byte(c.Args[0])); ok {
		return "", errNull
	}
	instant, err := sqltime.ParseInstant([]byte(c.Args[0]))
	if err != nil {
		return "", errTimestamp
	}
	zone := LoadZone(c.Args[2])
	t := zone.Wall(instant).UTC()
	if t.Year() < 1 {
		return "", invalid("to_char is not supported for a time before the year 1")
	}
	return c.writeTemplate(func(p templatePart) (string, bool) {
		switch p.field {
		case "TZ":
			if c.Args[2] == "" {
				return "", true
			}
			return p.name(zone.Abbreviation(instant), 0), zone.Abbreviation(instant) != ""
		case "OF", "TZH", "TZM":
			offset := instant.In(time.FixedZone("", int(t.Sub(instant)/time.Second))).Format("-07:00")
			texts := map[string]string{"OF": strings.TrimSuffix(offset, ":00"), "TZH": offset[:3], "TZM": offset[4:]}
			return texts[p.field], !p.unpadded
		}
		if n, ok := clockField(p, t.Sub(t.Truncate(24*time.Hour))); ok {
			return p.number(n), true
		}
		if fieldWidths[p.field] > 0 {
			return p.number(calendarField(p.field, t)), true
		}
		return namedField(p, t)
	})
}

// intervalToChar is to_char for an interval without a negative part.
func intervalToChar(c *Call) (string, error) {
	v, err := sqltime.ParseInterval([]byte(c.Args[0]), true)
	if err != nil || v.Months < 0 || v.Days < 0 || v.Nanoseconds < 0 {
		return "", invalid("to_char is not supported for an interval with a negative part")
	}
	values := map[string]int{
		"YYYY": int(v.Months / 12), "YY": int(v.Months / 12 % 100), "MM": int(v.Months % 12), "DD": int(v.Days),
	}
	return c.writeTemplate(func(p templatePart) (string, bool) {
		n, ok := values[p.field]
		if !ok {
			n, ok = clockField(p, time.Duration(v.Nanoseconds))
		}
		return p.number(n), ok
	})
}

// writeTemplate writes the second argument with its fields replaced. An empty template gives null.
func (c *Call) writeTemplate(field func(templatePart) (text string, supported bool)) (string, error) {
	parts, err := c.parseTemplate()
	if err != nil || c.Args[1] == "" {
		return "", cmp.Or(err, errNull)
	}
	var result strings.Builder
	for _, p := range parts {
		text, supported := p.text, true
		if p.field != "" {
			text, supported = field(p)
		}
		if !supported {
			return "", errTemplate
		}
		result.WriteString(text)
	}
	return result.String(), nil
}

func clockField(p templatePart, clock time.Duration) (_ int, ok bool) {
	seconds := int(clock / time.Second)
	switch p.field {
	case "HH24":
		return seconds / 3600, true
	case "HH", "HH12":
		return (seconds/3600+11)%12 + 1, true
	case "MI":
		return seconds / 60 % 60, true
	case "SS":
		return seconds % 60, true
	case "SSSS", "SSSSS":
		return seconds, true
	}
	return int(clock%time.Second) / powerOfTen(9-fieldWidths[p.field]), p.isFraction()
}

func powerOfTen(exponent int) int { return int(math.Pow10(exponent)) }

func isoWeekday(t time.Time) int { return (int(t.Weekday())+6)%7 + 1 }

// calendarField returns the value of a numeric field that clockField lacks.
func calendarField(field string, t time.Time) int {
	isoYear, isoWeek := t.ISOWeek()
	switch field {
	case "YYYY", "YYY", "YY", "Y":
		return t.Year() % powerOfTen(len(field))
	case "IYYY", "IYY", "IY", "I":
		return isoYear % powerOfTen(len(field))
	case "CC":
		return (t.Year() + 99) / 100
	case "Q":
		return (int(t.Month()) + 2) / 3
	case "MM":
		return int(t.Month())
	case "WW": // unlike those of ISO 8601, these weeks start with their year or month
		return (t.YearDay() + 6) / 7
	case "W":
		return (t.Day() + 6) / 7
	case "IW":
		return isoWeek
	case "DDD":
		return t.YearDay()
	case "IDDD":
		return 7*(isoWeek-1) + isoWeekday(t)
	case "DD":
		return t.Day()
	case "D":
		return int(t.Weekday()) + 1
	case "ID":
		return isoWeekday(t)
	}
	return int(t.Truncate(24*time.Hour).Unix()/86400) + unixJulianDay
}

var romanMonths = strings.Fields("I II III IV V VI VII VIII IX X XI XII")

func namedField(p templatePart, t time.Time) (_ string, supported bool) {
	switch p.field {
	case "MONTH":
		return p.name(t.Month().String(), len("September")), true
	case "DAY":
		return p.name(t.Weekday().String(), len("Wednesday")), true
	case "RM":
		return p.name(romanMonths[t.Month()-1], len("VIII")), true
	case "MON":
		return p.name(t.Format("Jan"), 0), true
	case "DY":
		return p.name(t.Format("Mon"), 0), true
	case "AM", "PM", "A.M.", "P.M.":
		return p.name(t.Format("PM")[:1]+p.field[1:], 0), true
	case "AD", "BC":
		return p.name("AD", 0), true
	case "A.D.", "B.C.":
		return p.name("A.D.", 0), true
	case "Y,YYY":
		return fmt.Sprintf("%d,%03d", t.Year()/1000, t.Year()%1000), p.ordinal == ""
	}
	return "", p.field == "FX"
}
