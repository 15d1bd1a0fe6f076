// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestLikeAgainstRegexp(t *testing.T) {
	// Each part is a piece of a pattern, its regular expression, and a text that it matches.
	parts := [][3]string{
		{"%", ".*", ""}, {"%", ".*", "ak"}, {"_", ".", "é"}, {"_", ".", "\n"}, {"a", "a", "a"}, {"k", "k", "k"},
		{"É", "É", "É"}, {`\%`, "%", "%"}, {`\_`, "_", "_"}, {`\\`, `\\`, `\`},
	}
	r, results := rand.New(rand.NewPCG(1, 2)), map[bool]int{}
	for range 1000 {
		var pattern, re, text string
		n := r.IntN(1 << r.IntN(9))
		for range n {
			part := parts[r.IntN(len(parts))]
			if r.IntN(n) == 0 {
				part[2] = []string{"", "A", "é", "\u212a", "aa"}[r.IntN(5)]
			}
			pattern, re, text = pattern+part[0], re+part[1], text+part[2]
		}
		for flags, fold := range map[string]bool{"(?s)": false, "(?si)": true} {
			want := regexp.MustCompile(flags + "^" + re + "$").MatchString(text)
			results[want]++
			if newLikeAutomaton(pattern, fold).match(new(Row), []byte(text)) != want || like(&Row{}, []byte(text), []byte(pattern), fold) != want {
				t.Fatalf("%q LIKE %q, fold %v: want %v", text, pattern, fold, want)
			}
		}
	}
	if results[true] < 200 || results[false] < 200 {
		t.Errorf("one-sided cases: %v", results)
	}
}

// hardPatterns almost match at every position of a run of a's.
var hardPatterns = map[string]string{
	"suffix":      "%" + strings.Repeat("a", 4094) + "b",
	"infix":       "%" + strings.Repeat("a", 4093) + "b%",
	"underscores": "%" + strings.Repeat("_", 4093) + "b%",
	"alternating": "%" + strings.Repeat("a_", 2046) + "b%",
	"escapes":     "%" + strings.Repeat(`\a`, 2046) + "b%",
	"segments":    strings.Repeat("%"+strings.Repeat("a", 1000), 4) + "b",
}

func TestLikeStopsBacktracking(t *testing.T) {
	var row Row
	text := strings.Repeat("a", 20000)
	for name, p := range hardPatterns {
		if Like(&row, []byte(text+"B"), []byte(p)) || !LikeFolded(&row, []byte(text+"B"), []byte(p)) {
			t.Errorf("%s: wrong result", name)
		}
		if row.like == nil || row.like.pattern != p {
			t.Errorf("%s: matched by backtracking alone", name)
		}
	}
}

func BenchmarkHardLike(b *testing.B) {
	text := []byte(strings.Repeat("a", 20000))
	for name, p := range hardPatterns {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				LikeFolded(&Row{}, text, []byte(p))
			}
		})
	}
}
