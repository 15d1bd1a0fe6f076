// SPDX-License-Identifier: Apache-2.0

package jsonpath

import (
	"reflect"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	got, err := Parse(`$.a_1["@t \"\u00e9].x"][4294967295]`)
	if want := (Path{true, []Step{{Key: "a_1"}, {Key: `@t "é].x`}, {Index: 1<<32 - 1, Indexed: true}}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	longest := strings.Repeat("[0]", MaxSteps)
	if _, err := Parse(longest); err != nil {
		t.Error(err)
	}
	for _, text := range append(strings.Fields(`.a $a a. a..b 1a @t a[**] a[-1] a[01] a[4294967296] ['a'] ["\x"] ["a" a.["b"]`), "a b", longest+".a") {
		if _, err := Parse(text); err == nil {
			t.Errorf("%s is taken for a path", text)
		}
	}
}

func FuzzPrintedPathIsTheSame(f *testing.F) {
	f.Add(`a["b c"][1][*][""]`)
	f.Add(`$`)
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := Parse(text); err == nil {
			if again, err := Parse(p.String()); err != nil || !reflect.DeepEqual(p, again) {
				t.Fatalf("%q became %q: %v", text, p, err)
			}
		}
	})
}
