// SPDX-License-Identifier: Apache-2.0

package casefile

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Any is the JSON string that matches every value in an expected row.
const Any = "<any>"

// maxTable bounds the cells of the table that finds the shortest diff of ordered rows. Beyond it, all rows
// between the first and the last difference are reported as replaced.
const maxTable = 1 << 22

// Op is the outcome for one row.
type Op byte

// The outcomes, as a diff marks them.
const (
	Matched    Op = ' '
	Missing    Op = '-'
	Unexpected Op = '+'
)

// Edit is one line of a diff. Line is 0 for an Unexpected row.
type Edit struct {
	Op   Op
	Line int
	Text string
}

// Diff compares the rows of an expect step with those that arrived.
type Diff struct {
	Step *Step
	// Edits has the expected rows in their order, and the unexpected ones among them.
	Edits  []Edit
	isJSON bool
}

// Count returns the number of rows with an outcome.
func (d Diff) Count(op Op) (n int) {
	for _, e := range d.Edits {
		if e.Op == op {
			n++
		}
	}
	return n
}

// Equal reports whether the expectation holds.
func (d Diff) Equal() bool { return d.Count(Matched) == len(d.Edits) }

// Compare compares the rows of an expect step with got. If isJSON is set, rows are compared as JSON
// values, and otherwise as text.
func Compare(s *Step, got []string, isJSON bool) Diff {
	m := matcher{got: make([]value, len(got)), want: make([]value, len(s.Rows))}
	for i, text := range got {
		m.got[i] = newValue(text, isJSON)
	}
	for i, row := range s.Rows {
		m.want[i] = newValue(row.Text, isJSON)
	}
	if s.Kind == Rows {
		times := timeColumns(m.got)
		normalizeColumns(m.got, times)
		normalizeColumns(m.want, times)
	}
	d := Diff{Step: s, isJSON: isJSON}
	expected := func(op Op, i int) { d.Edits = append(d.Edits, Edit{op, s.Rows[i].Line, s.Rows[i].Text}) }
	if s.Ordered {
		m.align(expected, func(j int) { d.Edits = append(d.Edits, Edit{Op: Unexpected, Text: got[j]}) })
		return d
	}
	found := make([]bool, len(s.Rows))
	var unexpected []string
	for j, i := range m.assign() {
		if i < 0 {
			unexpected = append(unexpected, got[j])
		} else {
			found[i] = true
		}
	}
	for i := range found {
		if found[i] {
			expected(Matched, i)
		} else {
			expected(Missing, i)
		}
	}
	slices.SortFunc(unexpected, compareNaturally) // the order of arrival may vary between runs
	for _, text := range unexpected {
		d.Edits = append(d.Edits, Edit{Op: Unexpected, Text: text})
	}
	return d
}

// compareNaturally orders texts so that a shorter run of digits precedes a longer one.
func compareNaturally(a, b string) int {
	digits := func(s string) int { return len(s) - len(strings.TrimLeft(s, "0123456789")) }
	for i := 0; i < len(a) && i < len(b); i++ {
		if a[i] != b[i] {
			if x, y := digits(a[i:]), digits(b[i:]); x != y && (min(x, y) > 0 || i > 0 && digits(a[i-1:]) > 0) {
				return x - y
			}
			break
		}
	}
	return strings.Compare(a, b)
}

// value is a row that is ready to be compared.
type value struct {
	tree any // the JSON value, if isJSON
	// key is equal for equal rows. shape is equal for rows that have Any in the same places, and empty
	// if they have none.
	key, shape string
	isJSON     bool
}

func newValue(text string, isJSON bool) value {
	if !isJSON || !json.Valid([]byte(text)) {
		return value{key: "text " + text}
	}
	if _, found := DuplicateKey(text); found { // decoding would drop one of the values
		return value{key: "text " + text}
	}
	v := value{isJSON: true}
	_ = newDecoder(text).Decode(&v.tree) // it is valid
	v.key, v.shape = string(appendKey(nil, v.tree, nil)), shapeOf(v.tree)
	return v
}

// normalizeColumns makes a null column equal to one that is left out, and a date or a time without an
// offset equal to that instant in UTC. A row can then be expected as it was fed.
func normalizeColumns(rows []value, times map[string]bool) {
	for i, v := range rows {
		if columns, ok := v.tree.(map[string]any); ok {
			maps.DeleteFunc(columns, func(_ string, column any) bool { return column == nil })
			for name, column := range columns {
				if times[name] {
					columns[name] = normalizeTime(column)
				}
			}
			rows[i].key = string(appendKey(nil, columns, nil))
		}
	}
}

// timeColumns reports for each column of text whether all its values end as encoders end a time.
func timeColumns(rows []value) map[string]bool {
	times := map[string]bool{}
	for _, v := range rows {
		columns, _ := v.tree.(map[string]any)
		for name, column := range columns {
			if text, ok := column.(string); ok {
				all, seen := times[name]
				times[name] = (all || !seen) && strings.HasSuffix(text, "+00:00")
			}
		}
	}
	return times
}

func normalizeTime(column any) any {
	text, _ := column.(string)
	for _, layout := range []string{time.DateOnly, time.DateTime, "2006-01-02T15:04:05", time.RFC3339} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.Format(time.RFC3339Nano)
		}
	}
	return column
}

// maskedBy returns the key that v has if it gets Any wherever pattern has it.
func (v value) maskedBy(pattern value) string {
	if pattern.shape == "" || !v.isJSON {
		return v.key
	}
	return string(appendKey(nil, v.tree, pattern.tree))
}

func appendKey(b []byte, v, pattern any) []byte {
	if pattern == Any {
		v = Any
	}
	switch v := v.(type) {
	case map[string]any:
		patterns, _ := pattern.(map[string]any)
		b = append(b, '{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			b = append(appendKey(strconv.AppendQuote(b, name), v[name], patterns[name]), ',')
		}
		return append(b, '}')
	case []any:
		patterns, _ := pattern.([]any)
		b = append(b, '[')
		for i, element := range v {
			var p any
			if i < len(patterns) {
				p = patterns[i]
			}
			b = append(appendKey(b, element, p), ',')
		}
		return append(b, ']')
	case json.Number:
		// Integers stay exact, also if they end in ".0". Other numbers are spelled like them if they are whole.
		if whole, fraction, _ := strings.Cut(string(v), "."); strings.Trim(fraction, "0") == "" {
			v = json.Number(whole)
		}
		if f, err := v.Float64(); err == nil && strings.ContainsAny(string(v), ".eE") {
			return strconv.AppendFloat(b, f, 'f', -1, 64)
		}
		return append(b, v...)
	case string:
		if local, ok := strings.CutSuffix(v, "+00:00"); ok { // as encoders write UTC
			if _, flaw := vtime.Parse([]byte(v)); flaw == vtime.Sound {
				v = local + "Z"
			}
		}
		return strconv.AppendQuote(b, v)
	case bool:
		return strconv.AppendBool(b, v)
	}
	return append(b, "null"...)
}

func shapeOf(v any) string {
	var b strings.Builder
	add := func(name string, child any) {
		if shape := shapeOf(child); shape != "" {
			b.WriteString(name + "(" + shape + ")")
		}
	}
	switch v := v.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			add(strconv.Quote(name), v[name])
		}
	case []any:
		for i, element := range v {
			add(strconv.Itoa(i), element)
		}
	case string:
		if v == Any {
			return "*"
		}
	}
	return b.String()
}

type matcher struct{ want, got []value }

// assign returns for each row that arrived the expected row that it matches, or -1. As many as possible
// are matched.
func (m matcher) assign() []int {
	// Expected rows with the same key share the list of rows that they accept.
	type group struct {
		accepts []int
		taken   int // all rows before it have an owner
		visited int
	}
	shapes, groups := make(map[string]map[string]*group), make([]*group, len(m.want))
	for i, w := range m.want {
		if shapes[w.shape] == nil {
			byKey := make(map[string]*group)
			for j, v := range m.got {
				key := v.maskedBy(w)
				if byKey[key] == nil {
					byKey[key] = &group{}
				}
				byKey[key].accepts = append(byKey[key].accepts, j)
			}
			shapes[w.shape] = byKey
		}
		groups[i] = shapes[w.shape][w.key]
	}
	owner, round := slices.Repeat([]int{-1}, len(m.got)), 1
	// place finds an augmenting path. A row that has an owner never loses it, but may change it.
	var place func(i int) bool
	place = func(i int) bool {
		g := groups[i]
		if g == nil || g.visited == round {
			return false
		}
		for g.visited = round; g.taken < len(g.accepts); g.taken++ {
			if j := g.accepts[g.taken]; owner[j] < 0 {
				owner[j] = i
				return true
			}
		}
		for _, j := range g.accepts {
			if place(owner[j]) {
				owner[j] = i
				return true
			}
		}
		return false
	}
	for i := range m.want {
		if place(i) { // after a failure, the groups that were visited are still exhausted
			round++
		}
	}
	return owner
}

// align reports the rows in order, matching a longest common subsequence.
func (m matcher) align(expected func(Op, int), unexpected func(int)) {
	equal := func(i, j int) bool { return m.got[j].maskedBy(m.want[i]) == m.want[i].key }
	from, wantEnd, gotEnd := 0, len(m.want), len(m.got)
	for ; from < min(wantEnd, gotEnd) && equal(from, from); from++ {
		expected(Matched, from)
	}
	for from < min(wantEnd, gotEnd) && equal(wantEnd-1, gotEnd-1) {
		wantEnd, gotEnd = wantEnd-1, gotEnd-1
	}
	i, j := from, from
	if width := gotEnd - from + 1; width*(wantEnd-from+1) <= maxTable {
		table := make([]int32, width*(wantEnd-from+1))
		common := func(i, j int) *int32 { return &table[(i-from)*width+j-from] }
		for i := wantEnd - 1; i >= from; i-- {
			for j := gotEnd - 1; j >= from; j-- {
				if *common(i, j) = max(*common(i+1, j), *common(i, j+1)); equal(i, j) {
					*common(i, j) = max(*common(i, j), *common(i+1, j+1)+1)
				}
			}
		}
		for i < wantEnd && j < gotEnd {
			switch {
			case equal(i, j) && *common(i, j) == *common(i+1, j+1)+1:
				expected(Matched, i)
				i, j = i+1, j+1
			case *common(i+1, j) >= *common(i, j+1):
				expected(Missing, i)
				i++
			default:
				unexpected(j)
				j++
			}
		}
	}
	for ; i < wantEnd; i++ {
		expected(Missing, i)
	}
	for ; j < gotEnd; j++ {
		unexpected(j)
	}
	for ; i < len(m.want); i++ {
		expected(Matched, i)
	}
}
