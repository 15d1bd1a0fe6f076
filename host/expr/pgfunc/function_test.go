// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// FuzzFunctions checks that no text makes a function panic or return invalid UTF-8. The results are
// compared with PostgreSQL's in test/sql/dialect.
func FuzzFunctions(f *testing.F) {
	for _, seed := range [][3]string{
		{`{"a": [1e3, "\ud83d\ude00"]}`, "{a,-1}", "null"}, {"ab", "(a)(b){0}", `\2`}, {"é", `[^\w]*`, ""},
		{"1.5 mons 02:03", "interval", ""}, {"2026-03-01T09:30+01", "timestamptz", "Asia/Tokyo"}, {"%2$-3L", `{"\"",NULL}`, ""},
		{"2026-03-01 9:30", `YYYY-MM-DD" "FMHHth`, "UTC"}, {"1.5", "2.5", "power"},
		{`{"a": [1, "x"]}`, `strict $.** ? (@[last - $n] like_regex "x").size()`, `{"n": 0}`}, {"-1,2.5", `FM9G0D9"é"MI`, ""},
	} {
		f.Add(seed[0], seed[1], seed[2], int64(-1))
	}
	f.Fuzz(func(t *testing.T, a, b, c string, n int64) {
		if !utf8.ValidString(a + " " + b + " " + c) {
			t.Skip()
		}
		for _, function := range Functions {
			call := &Call{Row: &builtin.Row{Room: 1 << 20}, Args: []string{a, b, c, "g", "", ""}}
			call.Ints = slices.Repeat([]int64{n}, 7)
			function.Run(call)
			if call.Defect == nil && !utf8.Valid(call.Text) {
				t.Errorf("%s returns %q", function.Signature, call.Text)
			}
		}
	})
}
