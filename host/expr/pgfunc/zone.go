// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/nervix-go/nervix/host/expr/calendar"
	"github.com/nervix-go/nervix/host/expr/sqltime"
)

var (
	// offsetZone matches an offset of POSIX, which counts westward and may follow a name.
	offsetZone = regexp.MustCompile(`^(?:UTC|GMT|<[-+\d:]+>)?([+-]?)(\d\d?(?::[0-5]\d)?)$`)
	eastOffset = regexp.MustCompile(`^([+-]?)(\d\d?)(:[0-5]\d)?$`)

	errZone = invalid("the time zone is not UTC or a name such as Europe/Berlin")
)

// zoneAbbreviations has the offsets of the common ones that have never changed.
var zoneAbbreviations = map[string]string{
	"HST": "-10", "AKST": "-9", "AKDT": "-8", "PST": "-8", "PDT": "-7", "MST": "-7", "MDT": "-6", "CST": "-6", "CDT": "-5",
	"EST": "-5", "EDT": "-4", "AST": "-4", "ADT": "-3", "WET": "+0", "BST": "+1", "CET": "+1", "MET": "+1", "CEST": "+2",
	"EET": "+2", "EEST": "+3", "JST": "+9", "KST": "+9", "AEST": "+10", "AEDT": "+11", "NZST": "+12", "NZDT": "+13",
	"NST": "-3:30", "NDT": "-2:30", "BRT": "-3", "BRST": "-2", "WAT": "+1", "SAST": "+2", "EAT": "+3", "MSD": "+4",
	"PKT": "+5", "ICT": "+7", "HKT": "+8", "AWST": "+8", "ACST": "+9:30", "ACDT": "+10:30",
}

// FindZone translates the name of a time zone in a value or in AT TIME ZONE to one for sqltime.FindZone,
// or to "" for UTC. An abbreviation such as CET stands for an offset there.
func FindZone(name string) (string, error) {
	if offset := zoneAbbreviations[strings.ToUpper(name)]; offset != "" {
		return offset, nil
	}
	return FindSessionZone(name)
}

// FindSessionZone is FindZone for a result of ZoneSetting, in which CET is a place.
func FindSessionZone(name string) (string, error) {
	upper := strings.ToUpper(name)
	posix := offsetZone.FindStringSubmatch(upper)
	switch {
	case upper == "UTC", upper == "Z", upper == "ETC/UTC", upper == "GMT":
		return "", nil
	case posix != nil && posix[1] == "-":
		name = "+" + posix[2]
	case posix != nil:
		name = "-" + posix[2]
	case sqltime.ZoneName(name) == "":
		return "", errZone
	}
	if _, err := sqltime.FindZone([]byte(name)); err != nil {
		return "", errZone
	}
	return name, nil
}

// ZoneSetting returns a value of SET TIME ZONE as SHOW prints it. A bare number counts hours eastward.
func ZoneSetting(value string) string {
	if integerSyntax.MatchString(value) {
		return ZoneOfInterval(value + ":00")
	}
	return cmp.Or(sqltime.ZoneName(value), value)
}

// ZoneOfInterval returns the zone that is some hours and minutes east of UTC, such as <+02>-02 for +2:00.
// For any other interval, it returns a name that no zone has.
func ZoneOfInterval(interval string) string {
	match := eastOffset.FindStringSubmatch(interval)
	switch {
	case strings.Trim(interval, "+-0:") == "":
		return "UTC"
	case match == nil || match[3] == "":
		return "INTERVAL " + interval
	}
	distance := fmt.Sprintf("%02d%s", digitsValue(match[2]), strings.TrimSuffix(match[3], ":00"))
	if match[1] == "-" {
		return "<-" + distance + ">+" + distance
	}
	return "<+" + distance + ">-" + distance
}

// LoadZone returns the zone for a result of FindZone, and UTC for an empty name.
func LoadZone(name string) calendar.Zone {
	zone, _ := sqltime.FindZone([]byte(cmp.Or(name, "UTC")))
	return zone
}

func zoneName(c *Call) (string, error) {
	zone, err := FindZone(c.Args[0])
	return cmp.Or(zone, "UTC"), err
}
