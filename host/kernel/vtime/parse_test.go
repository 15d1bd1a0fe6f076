// SPDX-License-Identifier: Apache-2.0

package vtime

import (
	"math"
	"strings"
	"testing"
	"time"
)

var instants = []struct {
	text string
	ns   int64
	flaw Flaw
}{
	{"1970-01-01T00:00:01Z", 1e9, Sound},
	{"1970-01-01 00:00:01Z", 1e9, Sound},
	{"1970-01-01t00:00:01.5z", 15e8, Sound},
	{"1970-01-01 01:00:00.0000000010+01:00", 1, Sound},
	{"1969-12-31T23:59:59.999999999-00:00", -1, Sound},
	{"1677-09-21T00:12:43.145224192Z", math.MinInt64, Sound},
	{"2262-04-11T23:47:16.854775807Z", math.MaxInt64, Sound},
	{"1677-09-21T00:12:43.145224191Z", 0, TooFar},
	{"2262-04-11T23:47:16.854775808Z", 0, TooFar},
	{"0000-01-01T00:00:00Z", 0, TooFar},
	{"2026-03-01T09:00:00.0000000001Z", 0, TooFine},
	{"2100-02-29T09:00:00Z", 0, NoSuchTime},
	{"2016-12-31T23:59:60Z", 0, NoSuchTime},
	{"2026-03-01T09:00:00+24:00", 0, NoSuchOffset},
	{"2026-03-01T09:00:00", 0, Malformed},
	{"2026-03-01T9:00:00.5Z", 0, Malformed},
	{"2026-03-01T09:00:00,5Z", 0, Malformed},
	{"2026-03-01T09:00:00.Z", 0, Malformed},
	{"20x6-03-01T09:00:00Z", 0, Malformed},
}

func TestParse(t *testing.T) {
	for _, c := range instants {
		if ns, flaw := Parse([]byte(c.text)); ns != c.ns || flaw != c.flaw {
			t.Errorf("%s: %d with flaw %d, want %d with %d", c.text, ns, flaw, c.ns, c.flaw)
		}
	}
}

// What Parse reads, the standard library reads as the same instant.
func FuzzParse(f *testing.F) {
	for _, c := range instants {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		ns, flaw := Parse([]byte(text))
		if flaw != Sound {
			return
		}
		want, err := time.Parse(time.RFC3339Nano, strings.ToUpper(text[:10]+"T"+text[11:]))
		if err != nil || !want.Equal(time.Unix(0, ns)) {
			t.Fatalf("%q reads %d; the library says %v, %v", text, ns, want, err)
		}
	})
}
