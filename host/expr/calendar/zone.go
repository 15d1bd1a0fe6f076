// SPDX-License-Identifier: Apache-2.0

// Package calendar implements date arithmetic, time zones and strftime formats for expressions.
// An instant is an int64 of nanoseconds since 1970-01-01 UTC. A wall time is what a local clock
// shows, held in a time.Time whose location is UTC. All types are immutable.
package calendar

import (
	"archive/zip"
	_ "embed"
	"errors"
	"io/fs"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// zoneinfo is release 2025c of the IANA time zone database, as the Go distribution compiles it.
// time.LoadLocation prefers the host's database even with time/tzdata, and nodes of one cluster
// must agree. To update it, copy $GOROOT/lib/time/zoneinfo.zip.
//
//go:embed zoneinfo.zip
var zoneinfo string

// The errors of functions that return an instant.
var (
	ErrRange    = errors.New("the result is outside the range of DATETIME (1677-09-21 to 2262-04-11)")
	ErrSkipped  = errors.New("the local time is skipped by a clock change; pass 'compatible' as the fourth argument to accept it")
	ErrRepeated = errors.New("the local time is repeated by a clock change; pass 'earlier' or 'later' as the fourth argument")
)

const secondsPerDay = 86400

var firstInstant, lastInstant = time.Unix(0, math.MinInt64), time.Unix(0, math.MaxInt64)

func instant(t time.Time) (int64, error) {
	if t.Before(firstInstant) || t.After(lastInstant) {
		return 0, ErrRange
	}
	return t.UnixNano(), nil
}

// Zone is a time zone.
type Zone struct {
	location *time.Location
	fixed    bool // the offset never changes
}

// UTC is the default zone.
var UTC = Zone{time.UTC, true}

var fixedOffset = regexp.MustCompile(`^[+-]([01]\d|2[0-3]):([0-5]\d)$`)

// LoadZone returns the zone for UTC, an offset such as +05:30, or an IANA name in any case.
func LoadZone(name string) (Zone, error) {
	if strings.EqualFold(name, "UTC") {
		return UTC, nil
	}
	if m := fixedOffset.FindStringSubmatch(name); m != nil {
		hours, _ := strconv.Atoi(name[:1] + m[1])
		minutes, _ := strconv.Atoi(name[:1] + m[2])
		return Zone{time.FixedZone(name, hours*3600+minutes*60), true}, nil
	}
	db := database()
	for _, f := range db.File {
		if strings.EqualFold(f.Name, name) {
			data, err := fs.ReadFile(db, f.Name)
			if err != nil {
				return Zone{}, err
			}
			location, err := time.LoadLocationFromTZData(f.Name, data)
			return Zone{location: location}, err
		}
	}
	return Zone{}, errors.New("unknown time zone")
}

// ZoneNames returns the IANA names that LoadZone knows.
func ZoneNames() (names []string) {
	for _, f := range database().File {
		names = append(names, f.Name)
	}
	return names
}

func database() *zip.Reader {
	db, err := zip.NewReader(strings.NewReader(zoneinfo), int64(len(zoneinfo)))
	if err != nil {
		panic("calendar: the embedded time zone database is corrupt: " + err.Error())
	}
	return db
}

// offset returns the seconds that the zone is ahead of UTC at a Unix time.
func (z Zone) offset(unix int64) int64 {
	_, offset := time.Unix(unix, 0).In(z.location).Zone()
	return int64(offset)
}

func (z Zone) wall(t int64) time.Time { return z.Wall(time.Unix(0, t)) }

// Wall returns what the zone's clock shows at t.
func (z Zone) Wall(t time.Time) time.Time { return shift(t, z.offset(t.Unix())) }

// Instant is the inverse of Wall. It takes the later instant for a skipped or repeated time.
func (z Zone) Instant(wall time.Time) time.Time {
	t, _ := z.resolve(wall, Later)
	return t
}

func shift(t time.Time, seconds int64) time.Time {
	return time.Unix(t.Unix()+seconds, int64(t.Nanosecond())).UTC()
}

// Disambiguation chooses the instant for a wall time that a clock change skips or repeats.
type Disambiguation int

// Compatible is Later for a skipped time and Earlier for a repeated one.
const (
	Reject Disambiguation = iota
	Earlier
	Later
	Compatible
)

// DisambiguationNames is indexed by Disambiguation.
var DisambiguationNames = []string{"reject", "earlier", "later", "compatible"}

// resolve returns the time at which the zone's clock shows wall. It fails only under Reject.
func (z Zone) resolve(wall time.Time, choice Disambiguation) (time.Time, error) {
	// Offsets are below a day, so these are the offsets on both sides of any relevant change.
	local := wall.Unix()
	before, after := z.offset(local-secondsPerDay), z.offset(local+secondsPerDay)
	if before == after {
		return shift(wall, -before), nil
	}
	offset := before
	switch fitsBefore, fitsAfter := z.offset(local-before) == before, z.offset(local-after) == after; {
	case fitsBefore && !fitsAfter:
	case fitsAfter && !fitsBefore:
		offset = after
	case choice == Earlier:
		offset = max(before, after)
	case choice == Later:
		offset = min(before, after)
	case choice == Reject && fitsBefore:
		return time.Time{}, ErrRepeated
	case choice == Reject:
		return time.Time{}, ErrSkipped
	}
	return shift(wall, -offset), nil
}

// ToLocal returns the instant at which UTC shows what the zone's clock shows at t.
func ToLocal(t int64, z Zone) (int64, error) { return instant(z.wall(t)) }

// FromLocal is the inverse of ToLocal. It takes the later instant for a skipped or repeated time.
func FromLocal(wall int64, z Zone) (int64, error) {
	return instant(z.Instant(time.Unix(0, wall).UTC()))
}

// Abbreviation returns what the zone is called at an instant, such as CEST. It is empty for a bare offset.
func (z Zone) Abbreviation(t time.Time) string {
	name, _ := t.In(z.location).Zone()
	if fixedOffset.MatchString(name) {
		return ""
	}
	return name
}
