// SPDX-License-Identifier: Apache-2.0

package framing

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// split feeds text in pieces of step bytes and checks that each record can be replayed.
func split(t *testing.T, s Splitter, text string, step int, last Input) (records []Record) {
	t.Helper()
	data := []byte(text)
	for from, to, input := 0, 0, More; ; {
		size, r := s.Next(data[from:to], input)
		from += size
		switch {
		case r != nil:
			records = append(records, *r)
			start, again := from-int(r.Size), Splitter{Kind: s.Kind, Limit: s.Limit}
			if start > 0 {
				again.Resume(1, data[start-1])
			}
			again.Replay(r.Size)
			if _, got := again.Next(data[start:], Ended); got == nil || string(got.Text) != string(r.Text) {
				t.Fatalf("%q was replayed as %+v", r.Text, got)
			}
		case size > 0:
		case input == last:
			return records
		case to == len(data):
			input = last
		default:
			to = min(to+step, len(data))
		}
	}
}

func render(records []Record) string {
	var out []string
	for _, r := range records {
		text := fmt.Sprintf("%d:%s", r.Line, r.Text)
		if r.TooLong {
			text += "LONG"
		}
		if r.Unfinished {
			text += "..."
		}
		out = append(out, text)
	}
	return strings.Join(out, "|")
}

func TestJSON(t *testing.T) {
	spell := strings.NewReplacer("~", "\n", "^", "\r", "BOM", bom, "RS", rs).Replace
	for _, c := range []struct {
		name, text, want string
		last             Input
	}{
		{"lines", `BOM{"a":1}^~~BOM{}~{}`, `1:{"a":1}|2:|3:{}|4:{}`, Ended},
		{"concatenated", `{"a":"}{\""}{"b":"\\"}{}~{}`, `1:{"a":"}{\""}|1:{"b":"\\"}|1:{}|2:{}`, Ended},
		{"pretty", `{~ "a": [~  {}~ ]~}{~}~{"b":1,~"c":2}`, `1:{~ "a": [~  {}~ ]~}|5:{~}|7:{"b":1,~"c":2}`, Ended},
		{"truncated lines", `{"a":~{}~{"a":"x~{}~{~{}~{"a":[~{}~`, `1:{"a":|2:{}|3:{"a":"x|4:{}|5:{|6:{}|7:{"a":[|8:{}`, Ended},
		{"truncated line, idle", `{"a":~{}~{}`, `1:{"a":|2:{}`, Paused},
		{"truncated before indented", `{"a":1~ {}~`, `1:{"a":1|2: {}`, Ended},
		{"brace before indented", `{~ {}~ {}~`, `1:{|2: {}|3: {}`, Ended},
		{"bracket before indented", `{"a":[~ {}~ {}~`, `1:{"a":[|2: {}|3: {}`, Ended},
		{"truncated among concatenated", `{}{"a":1{}{"b":1}{"a":"x{"c":1}{"d":1}`, `1:{}|1:{"a":1{}|1:{"b":1}|1:{"a":"x{"c":1}|1:{"d":1}`, Ended},
		{"inside a broken line", `{"a":~{}~1}~[x:~{}~y]~`, `1:{"a":|2:{}|3:1}|4:[x:|5:{}|6:y]`, Ended},
		{"under a stack trace", `{"a":1,~  at x~ {}~[y~ at z~`, `1:{"a":1,|2:  at x|3: {}|4:[y|5: at z`, Ended},
		{"indented before text", `{"a":[~ {}~x~`, `1:{"a":[|2: {}|3:x`, Ended},
		{"valid without indentation", `{"a":[~{}~]}~`, `1:{"a":[~{}~]}`, Ended},
		{"half a literal, idle", `{"a":[~ tr`, ``, Paused},
		{"sequence", `RS{}~RSRS{~ "a":1~}~RS{}RS{}~`, `1:{}|2:{~ "a":1~}|5:{}|5:{}`, Ended},
		{"truncated in a sequence", `RS{"a":1,RS{"a":"xRS{"b":1}~RS{~RS{}~`, `1:{"a":1,|1:{"a":"x|1:{"b":1}|2:{|3:{}`, Ended},
		{"missing quote", `{~ "a: [~  {}~ ]~}~{}~`, `1:{~ "a: [~  {}~ ]~}|6:{}`, Ended},
		{"missing brace", `{~ "a": 1~{~}~`, `1:{~ "a": 1|3:{~}`, Ended},
		{"half written", `{}~{~ "a": 1,~`, `1:{}|2:{~ "a": 1,...`, Ended},
		{"half written, idle", `{}{}{~ "a": 1,~`, `1:{}|1:{}`, Paused},
		{"text", `[1] [INFO] x~{} y~z`, `1:[1] [INFO] x|2:{} y|3:z...`, Ended},
		{"oversized", `{~ "a": [~` + strings.Repeat(`  {},~`, 20) + `  {}]~}~{}`, `1:LONG|25:{}`, Ended},
		{"longer than the limit together", strings.Repeat(`{}`, 40), strings.Repeat(`1:{}|`, 39) + `1:{}`, Paused},
	} {
		for _, step := range []int{1, 7, 1000} {
			for _, trust := range []bool{false, true} {
				got := render(split(t, Splitter{Kind: JSON, Limit: 40, TrustLines: trust}, spell(c.text), step, c.last))
				if got != spell(c.want) {
					t.Errorf("%s, step %d: got %q, want %q", c.name, step, got, spell(c.want))
				}
			}
		}
	}
}

func TestOversizedArrayIsDivided(t *testing.T) {
	var want []string
	for i := range 300 {
		want = append(want, fmt.Sprintf(`{"id":[%d,"],"]}`, i))
	}
	for _, comma := range []string{",", ",\n  ", "\n,"} {
		for _, step := range []int{1, 33, 1 << 20} {
			var got []string
			for _, r := range split(t, Splitter{Kind: JSONArrays, Limit: 100}, "["+strings.Join(want, comma)+"]\n", step, Ended) {
				var part []json.RawMessage
				if err := json.Unmarshal(r.Text, &part); err != nil {
					t.Fatalf("%+v: %v", r, err)
				}
				for _, element := range part {
					got = append(got, string(element))
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("comma %q, step %d: got %q", comma, step, got)
			}
		}
	}
}

func TestOversizedNestedArrayIsDivided(t *testing.T) {
	text := bom + `{"x":{"a":[7,7]},"a":[` + strings.Repeat("1,", 499) + `1],"y":[7,7]}`
	for _, step := range []int{1, 1 << 20} {
		var got []int
		for _, r := range split(t, Splitter{Kind: JSONArraysAt("a"), Limit: 60}, text+text, step, Ended) {
			var part struct{ A []int }
			if err := json.Unmarshal(r.Text, &part); err != nil {
				t.Fatalf("%q: %v", r.Text, err)
			}
			got = append(got, part.A...)
		}
		if !slices.Equal(got, slices.Repeat([]int{1}, 1000)) {
			t.Errorf("step %d: got %v", step, got)
		}
	}
}

// Whatever the input, records can be replayed and nothing but line terminators lies between them.
func FuzzNothingIsLost(f *testing.F) {
	f.Add("{\n \"a\":[{}\n}\n{}{}\n[1,2,3,4,5,6,7,8,9,10,11,12,13,{]\nx", uint8(2))
	f.Fuzz(func(t *testing.T, text string, step uint8) {
		for _, kind := range []Kind{Lines, JSON, JSONArrays, JSONArraysAt("a")} {
			missing := len(text)
			for _, r := range split(t, Splitter{Kind: kind, Limit: 20}, text, int(step)+1, Ended) {
				missing -= int(r.Size)
			}
			if missing < 0 || missing > 2*strings.Count(text, "\n")+len(bom)*strings.Count(text, bom) {
				t.Errorf("%q: %d bytes are in no record", kind, missing)
			}
		}
	})
}

func TestValuesOfArrays(t *testing.T) {
	for payload, want := range map[string]string{
		`[{"a":"\",]"}, {"b":[1,2]},null]`: `1:{"a":"\",]"} 15:{"b":[1,2]} 27:null `,
		`[{}][ ] [{},]`:                    `1:{} 9:{} `,
		`{}{}`:                             `0:{} 2:{} `,
		`[]`:                               ``,
		`[1,2]`:                            `0:[1,2] `,
		`[12:00][INFO] {}`:                 `0:[12:00][INFO] {} `,
		`[{},{}`:                           `0:[{},{} `,
		`[{}] x`:                           `0:[{}] x `,
	} {
		got := ""
		for offset, value := range Values([]byte(payload), JSONObjects) {
			got += fmt.Sprintf("%d:%s ", offset, value)
		}
		if got != want || Compound([]byte(payload), JSONObjects) == (want == "0:"+payload+" ") {
			t.Errorf("%s: got %q, want %q", payload, got, want)
		}
	}
}

func TestFollowedArrayNeedsNoNewline(t *testing.T) {
	for text, want := range map[string]string{`[{}]`: `1:[{}]`, `[12:00]`: ``, `{}`: ``} {
		if got := render(split(t, Splitter{Kind: JSONObjects, Limit: 40}, text, 1, Paused)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
