// SPDX-License-Identifier: Apache-2.0

package calendar

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestEveryZone(t *testing.T) {
	format, _ := Compile("%a %F %T%.f %::z")
	zoneNames, _ := Compile("%Z%Q")
	r := rand.New(rand.NewPCG(1, 2))
	for _, name := range ZoneNames() {
		z, err := LoadZone(name)
		if err != nil {
			t.Fatal(name, err)
		}
		for range 20 {
			at, unit := r.Int64N(8e18)-4e18, Unit(r.IntN(len(UnitNames)))
			text := format.Append(nil, at, z)
			if back, err := format.Parse(text, UTC, Reject); back != at {
				t.Fatalf("%s: %d is written %s and read as %d, %v", name, at, text, back, err)
			}
			if text := zoneNames.Append(nil, at, z); len(text) > zoneNames.Longest() {
				t.Fatalf("%s is too long", text)
			}
			start, _ := Trunc(unit, at, z)
			if again, _ := Trunc(unit, start, z); start > at || again != start {
				t.Fatalf("%s: the %s of %d starts at %d, then at %d", name, UnitNames[unit], at, start, again)
			}
		}
	}
}

// FuzzFormat checks that no format or input panics or exceeds the announced length.
func FuzzFormat(f *testing.F) {
	f.Add("%d/%b/%Y:%T %z", "10/Oct/2000:13:55:36 -0700", int64(0))
	f.Add("%s%.f", "-1.5", int64(math.MinInt64))
	f.Add("%G%V%w %e %::z", "2020530  3 +01:00:0", int64(math.MaxInt64))
	f.Fuzz(func(t *testing.T, layout, text string, at int64) {
		format, err := Compile(layout)
		if err != nil {
			return
		}
		if out := format.Append(nil, at, UTC); len(out) > format.Longest() {
			t.Fatalf("%q exceeds %d bytes", out, format.Longest())
		}
		if format.CheckReadable() == nil {
			for n := range min(len(text), MaxFormatted) + 1 {
				_, _ = format.Parse([]byte(text[:n]), UTC, Reject)
			}
		}
	})
}
