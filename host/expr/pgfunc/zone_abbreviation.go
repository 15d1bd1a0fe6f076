// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/expr/sqltime"
)

// changedAbbreviations has the place of each abbreviation whose offset has changed over the years.
// MSK, for example, was +04 from 2011 to 2014, and +03 before and after.
var changedAbbreviations = map[string]string{
	"MSK": "Europe/Moscow", "VOLT": "Europe/Volgograd", "YEKT": "Asia/Yekaterinburg", "OMST": "Asia/Omsk",
	"NOVT": "Asia/Novosibirsk", "KRAT": "Asia/Krasnoyarsk", "IRKT": "Asia/Irkutsk", "YAKT": "Asia/Yakutsk",
	"VLAT": "Asia/Vladivostok", "SGT": "Asia/Singapore", "ART": "America/Argentina/Buenos_Aires",
	"CLT": "America/Santiago", "VET": "America/Caracas",
}

// IsChangedAbbreviation reports whether the name of a zone is one such as MSK, which FindZone rejects
// because its offset depends on a time.
func IsChangedAbbreviation(name string) bool {
	return changedAbbreviations[strings.ToUpper(name)] != ""
}

// abbreviationOffset returns the offset of such a name, like +03:00, at a local time or an instant. It fails
// if the place used another abbreviation then, as Moscow did in the summers before 2011.
func abbreviationOffset(name string, t time.Time, isLocal bool) (string, error) {
	name = strings.ToUpper(name)
	zone := LoadZone(changedAbbreviations[name])
	if isLocal {
		t = zone.Instant(t)
	}
	used := zone.Abbreviation(t)
	isUnnamed := strings.IndexAny(used, "+-") == 0 && t.Year() >= 1970
	if used != name && !isUnnamed {
		return "", invalid("the abbreviation of the zone was not in use at that time; write a name such as Europe/Moscow")
	}
	seconds := int(zone.Wall(t).Sub(t) / time.Second)
	return t.In(time.FixedZone("", seconds)).Format("-07:00"), nil
}

// zoneAt is abbreviationOffset for a value whose type the third argument names.
func zoneAt(c *Call) (string, error) {
	if _, ok := sqltime.ParseInfinity([]byte(c.Args[1])); ok {
		return "UTC", nil
	}
	t, err := sqltime.ParseInstant([]byte(c.Args[1]))
	if err != nil {
		return "", errTimestamp
	}
	return abbreviationOffset(c.Args[0], t, c.Args[2] == "timestamp")
}

// checkedZone returns its argument if that can follow a time as its zone. An offset then counts eastward.
func checkedZone(c *Call) (string, error) {
	name := c.Args[0]
	_, err := FindZone(name)
	isName := leadingDigits(name) == "" && (err == nil || IsChangedAbbreviation(name))
	if name == "" || !isName && offsetToken.FindString(name) != name {
		return "", errZone
	}
	return name, nil
}
