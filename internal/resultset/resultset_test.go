// SPDX-License-Identifier: Apache-2.0

package resultset

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

func render(t *testing.T, o Options, lines ...string) string {
	t.Helper()
	var out strings.Builder
	p := NewPrinter(&out, o)
	defer p.Close()
	require.NoError(t, p.Consume(strings.NewReader(strings.Join(lines, "\n"))))
	require.NoError(t, p.Finish())
	return out.String()
}

func TestOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	integer, binary := types.Of(types.I64), types.Of(types.Bytes)
	typeOf := map[string]types.Type{
		"lists": types.ListOf(integer), "binary": binary, "maps": types.MapOf(binary),
		"structs": types.StructOf(types.Member{Name: "a", Type: integer}, types.Member{Name: "b", Type: integer}),
	}
	for name, ascending := range map[string]string{
		"numbers": `-1e300 -10 -9.5 -9 -0.011 -0.01 -0.0 5e-324 0.09 1 1.50 9007199254740992 9007199254740993 1e+21`,
		"strings": `"" "\u0000" "\n" "\"," "A" "a" "a\u0000" "a}" "é"`,
		"times":   `"2026-01-01T00:00:00+00:00" "2026-01-01T00:00:00.100+00:00" "2026-01-01T00:00:00.100001+00:00"`,
		"lists":   `[] [2] [2,-1] [2,null] [10]`,
		"structs": `{"a":1,"b":5} {"a":1} {"a":2,"b":1} {"b":0} {}`,
		"maps":    `{} {"a":"aA=="} {"a":"0A=="} {"a":null} {"b":"AA=="}`,
		"truth":   `false true`,
		"binary":  `"AA==" "aA==" "0A==" "/w=="`,
	} {
		for _, key := range []SortKey{{}, {Descending: true}, {NullsFirst: true}, {Descending: true, NullsFirst: true}} {
			var lines []string
			for value := range strings.FieldsSeq(ascending) {
				lines = append(lines, `{"v":`+value+"}")
			}
			if key.Descending {
				slices.Reverse(lines)
			}
			if key.NullsFirst {
				lines = slices.Insert(lines, 0, "{}")
			} else {
				lines = append(lines, "{}")
			}
			want := strings.Join(lines, "\n") + "\n"
			random.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
			for _, memory := range []int{150, 1 << 20} {
				o := Options{Columns: []Column{{Name: "v", Type: typeOf[name]}}, Order: []SortKey{key}, SortBytes: memory}
				if got := render(t, o, lines...); got != want {
					t.Errorf("%s by %+v in %d bytes:\n%s", name, key, memory, got)
				}
			}
		}
	}
}

func TestPrint(t *testing.T) {
	columns := []Column{{Name: "_op", Hidden: true}, {Name: "city"}, {Name: "n"}}
	lines := []string{
		`{"_op":"insert","city":"東京","n":5}`, `{"_op":"insert","n":12.50}`, `{"_op":"delete","city":"\u001b[2J"}`,
	}
	for _, c := range []struct {
		options Options
		want    string
	}{
		{Options{Snapshot: true}, `{"city":"東京","n":5}` + "\n" + `{"n":12.50}` + "\n"},
		{Options{Table: true, Limit: new(uint64(0))}, "city  n\n----  -\n(0 rows)\n"},
		{Options{Table: true}, `city           n
---------  -----
東京           5
NULL       12.50
\u001b[2J   NULL
(3 rows)
`},
	} {
		c.options.Columns = columns
		if got := render(t, c.options, lines...); got != c.want {
			t.Errorf("got\n%swant\n%s", got, c.want)
		}
	}
}
