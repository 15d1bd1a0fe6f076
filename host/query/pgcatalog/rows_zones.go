// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/expr/calendar"
)

type namedZone struct {
	name string
	calendar.Zone
}

var allZones = sync.OnceValue(func() (zones []namedZone) {
	for _, name := range calendar.ZoneNames() {
		if zone, err := calendar.LoadZone(name); err == nil {
			zones = append(zones, namedZone{name, zone})
		}
	}
	return zones
})

// zoneRows takes a zone to be on daylight saving time if its clocks are ahead of those in January or July.
func zoneRows(_ *catalog, emit func(columns)) {
	now := currentTime().UTC()
	january := time.Date(now.Year(), time.January, 1, 0, 0, 0, 0, time.UTC)
	for _, zone := range allZones() {
		offsetAt := func(t time.Time) time.Duration { return zone.Wall(t).Sub(t) }
		offset := offsetAt(now)
		text := january.Add(offset.Abs()).Format(time.TimeOnly)
		if offset < 0 {
			text = "-" + text
		}
		isSummer := offset > min(offsetAt(january), offsetAt(january.AddDate(0, 6, 0)))
		emit(columns{"name": zone.name, "abbrev": zone.Abbreviation(now), "utc_offset": text, "is_dst": isSummer})
	}
}
