// SPDX-License-Identifier: Apache-2.0

package sinkrows

import "testing"

func TestSmallestColumnThatKeepsAValue(t *testing.T) {
	for _, c := range []struct {
		exceeds func(string, int) bool
		sizes   map[string]int
	}{
		{CutsWhitespace, map[string]int{"éé ": 3, "abc\r\n": 5, " ": 1}},
		{ExceedsScale, map[string]int{"-1.50": 1, "7": 0, "1200": -2, "1.5E-3": 4, "1.25e+1": 1, " .001 ": 3}},
		{ExceedsSecondsScale, map[string]int{"10:00:00.200": 1, "1.2.2026 00:00:00.25+01:00": 2}},
	} {
		for text, size := range c.sizes {
			if c.exceeds(text, size) || !c.exceeds(text, size-1) {
				t.Errorf("%q does not need a size of exactly %d", text, size)
			}
		}
	}
	for _, text := range []string{"", "0.00", "NaN", "-Infinity"} {
		if CutsWhitespace(text, 0) || ExceedsScale(text, -1) || ExceedsSecondsScale(text, 0) {
			t.Errorf("%q counts as rounded", text)
		}
	}
}
