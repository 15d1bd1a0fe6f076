// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"strings"
	"time"
)

// A pattern is a keyword of PostgreSQL's to_char. It stands for a number or a text, padded to a width.
type pattern struct {
	keyword string
	width   int
	number  func(time.Time) int
	text    func(time.Time) string
	// fraction marks decimals, whose leading zeros FM keeps.
	fraction bool
}

func numberPattern(keyword string, width int, number func(time.Time) int) pattern {
	return pattern{keyword: keyword, width: width, number: number}
}

// digitsPattern stands for a directive of Strftime, modulo a power of ten.
func digitsPattern(keyword string, directive byte, modulus int) pattern {
	width := 0
	for m := modulus; m > 1; m /= 10 {
		width++
	}
	return numberPattern(keyword, width, func(t time.Time) int { return numberFor(directive, t) % modulus })
}

func fractionPattern(keyword string, width, nanos int) pattern {
	p := numberPattern(keyword, width, func(t time.Time) int { return t.Nanosecond() / nanos })
	p.fraction = true
	return p
}

// layoutPattern stands for a layout of package time.
func layoutPattern(keyword string, width int, layout string) pattern {
	return pattern{keyword: keyword, width: width, text: func(t time.Time) string { return t.Format(layout) }}
}

func dottedMeridiem(t time.Time) string { return [...]string{"A.M.", "P.M."}[t.Hour()/12] }

func secondOfDay(t time.Time) int { return int(ToTime(t) / 1e6) }

var romanMonths = strings.Fields("I II III IV V VI VII VIII IX X XI XII")

// patterns lists each keyword before those that are a prefix of it.
var patterns = []pattern{
	digitsPattern("YYYY", 'Y', 1e4), digitsPattern("YYY", 'Y', 1e3), digitsPattern("YY", 'Y', 100),
	{keyword: "Y,YYY", text: func(t time.Time) string { return t.Format("2006")[:1] + "," + t.Format("2006")[1:] }},
	digitsPattern("Y", 'Y', 10),
	digitsPattern("MM", 'm', 100), layoutPattern("MONTH", 9, "January"), layoutPattern("MON", 0, "Jan"),
	digitsPattern("DDD", 'j', 1e3), digitsPattern("DD", 'd', 100),
	layoutPattern("DAY", 9, "Monday"), layoutPattern("DY", 0, "Mon"),
	numberPattern("D", 1, func(t time.Time) int { return int(t.Weekday()) + 1 }),
	digitsPattern("HH24", 'H', 100), digitsPattern("HH12", 'I', 100), digitsPattern("HH", 'I', 100),
	digitsPattern("MI", 'M', 100),
	numberPattern("SSSSS", 1, secondOfDay), numberPattern("SSSS", 1, secondOfDay), digitsPattern("SS", 'S', 100),
	fractionPattern("MS", 3, 1e6), fractionPattern("US", 6, 1e3),
	fractionPattern("FF1", 1, 1e8), fractionPattern("FF2", 2, 1e7), fractionPattern("FF3", 3, 1e6),
	fractionPattern("FF4", 4, 1e5), fractionPattern("FF5", 5, 1e4), fractionPattern("FF6", 6, 1e3),
	layoutPattern("AM", 0, "PM"), layoutPattern("PM", 0, "PM"),
	{keyword: "A.M.", text: dottedMeridiem}, {keyword: "P.M.", text: dottedMeridiem},
	digitsPattern("IYYY", 'G', 1e4), digitsPattern("IYY", 'G', 1e3), digitsPattern("IY", 'G', 100),
	numberPattern("IDDD", 3, func(t time.Time) int { return 7*(Week.ofDate(t)-1) + ISODayOfWeek.ofDate(t) }),
	digitsPattern("IW", 'V', 100), digitsPattern("ID", 'u', 10), digitsPattern("I", 'G', 10),
	numberPattern("WW", 2, func(t time.Time) int { return (t.YearDay() + 6) / 7 }),
	numberPattern("W", 1, func(t time.Time) int { return (t.Day() + 6) / 7 }),
	numberPattern("Q", 1, Quarter.ofDate), numberPattern("CC", 2, Century.ofDate),
	numberPattern("J", 1, func(t time.Time) int { return int(Julian.Of(Trunc(Day, t))) }),
	{keyword: "RM", width: 4, text: func(t time.Time) string { return romanMonths[t.Month()-1] }},
	layoutPattern("AD", 0, "AD"), layoutPattern("BC", 0, "AD"),
	layoutPattern("A.D.", 0, "A.D."), layoutPattern("B.C.", 0, "A.D."),
	layoutPattern("TZH", 0, "-07"), layoutPattern("TZM", 0, "00"), layoutPattern("TZ", 0, "UTC"),
	layoutPattern("OF", 0, "-07"), layoutPattern("FX", 0, ""),
}

// ToChar appends t in a format of PostgreSQL, such as `YYYY-MM-DD HH24:MI`. The prefix FM removes the
// padding of a field, the suffix TH makes it an ordinal, and text in double quotes is copied.
func ToChar(dst []byte, t time.Time, format []byte) []byte {
	quoted := false
	for s := scanner(format); len(s) > 0; {
		switch {
		case s.skip('"'):
			quoted = !quoted
			continue
		case s[0] == '\\' && len(s) > 1 && (quoted || s[1] == '"'):
			s = s[1:]
		case !quoted && isLetter(s[0]):
			unread := len(s)
			dst = s.appendPattern(dst, t)
			if len(s) < unread {
				continue
			}
		}
		dst = append(dst, s[0])
		s = s[1:]
	}
	return dst
}

// appendPattern consumes a keyword with its prefix and suffix, if one is next, and appends its value.
func (s *scanner) appendPattern(dst []byte, t time.Time) []byte {
	padded := !s.skipWord("FM") && !s.skipWord("TM")
	written := *s
	for i := range patterns {
		p := &patterns[i]
		if s.peek()&^0x20 != p.keyword[0] || !s.skipWord(p.keyword) {
			continue
		}
		if p.text != nil {
			text := inCaseOf(written, p.text(t))
			dst = append(dst, text...)
			for n := len(text); padded && n < p.width; n++ {
				dst = append(dst, ' ')
			}
			return dst
		}
		n, suffix := p.number(t), *s
		dst = appendNumber(dst, n, p.width, padded || p.fraction)
		if s.skipWord("TH") {
			dst = append(dst, inCaseOf(suffix, ordinalSuffix(n))...)
		}
		break
	}
	return dst
}

// inCaseOf returns text in lower or upper case if the first two letters of the keyword are.
func inCaseOf(keyword []byte, text string) string {
	switch {
	case keyword[0] >= 'a':
		return strings.ToLower(text)
	case keyword[1] < 'a':
		return strings.ToUpper(text)
	}
	return text
}

func ordinalSuffix(n int) string {
	if n%10 > 3 || n%100/10 == 1 {
		return "th"
	}
	return [...]string{"th", "st", "nd", "rd"}[n%10]
}
