// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/expr/calendar"
	"github.com/nervix-go/nervix/host/kernel/temporal"
)

var errZone = errors.New("unknown time zone")

// zones has a loader for each IANA name in upper case. Rows can name zones, so each is loaded only once.
var zones = sync.OnceValue(func() map[string]func() (calendar.Zone, error) {
	loaders := map[string]func() (calendar.Zone, error){}
	for _, name := range calendar.ZoneNames() {
		loaders[strings.ToUpper(name)] = sync.OnceValues(func() (calendar.Zone, error) { return calendar.LoadZone(name) })
	}
	return loaders
})

// zoneNames maps the names of the IANA database from upper case to their own.
var zoneNames = sync.OnceValue(func() map[string]string {
	names := map[string]string{}
	for _, name := range calendar.ZoneNames() {
		names[strings.ToUpper(name)] = name
	}
	return names
})

// ZoneName returns an IANA name in its own case, or "" if there is no such zone.
func ZoneName(name string) string { return zoneNames()[strings.ToUpper(name)] }

// zoneAliases are abbreviations that stand for a place, with its daylight saving time.
var zoneAliases = map[string]string{
	"PST": "AMERICA/LOS_ANGELES", "CST": "AMERICA/CHICAGO", "AST": "AMERICA/ANCHORAGE", "JST": "ASIA/TOKYO",
	"IST": "ASIA/KOLKATA", "AET": "AUSTRALIA/SYDNEY", "CAT": "AFRICA/MAPUTO", "EAT": "AFRICA/ADDIS_ABABA",
}

var offsetZone = regexp.MustCompile(`^(?:UTC|GMT)?([+-])(\d??)(\d)(?::?(\d\d))?$`)

// FindZone returns the zone with an IANA name in any case, or for an offset such as +05:30 or UTC+3.
func FindZone(text []byte) (calendar.Zone, error) {
	name := strings.ToUpper(string(text))
	if load := zones()[cmp.Or(zoneAliases[name], name)]; load != nil {
		return load()
	}
	if m := offsetZone.FindStringSubmatch(name); m != nil {
		return calendar.LoadZone(m[1] + cmp.Or(m[2], "0") + m[3] + ":" + cmp.Or(m[4], "00"))
	}
	return calendar.UTC, errZone
}

// ZonedBucket is Bucket in the calendar of a zone. Widths other than whole days or months are elapsed
// time, so the hour that repeats when daylight saving ends has buckets of its own.
func ZonedBucket(width temporal.Interval, t time.Time, zone calendar.Zone) (time.Time, error) {
	origin := BucketOrigin(width)
	if width.Nanoseconds != 0 {
		return Bucket(width, t, zone.Instant(origin))
	}
	start, err := Bucket(width, zone.Wall(t), origin)
	return zone.Instant(start), err
}
