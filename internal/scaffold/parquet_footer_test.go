// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"reflect"
	"testing"
)

// flatFooter has a root, an optional INT64 named n, and a required string named s.
const flatFooter = "\x15\x02\x19\x3c" + "\x48\x01r\x15\x04\x00" + "\x15\x04\x25\x02\x18\x01n\x00" +
	"\x15\x0c\x25\x00\x18\x01s\x25\x00\x4c\x1c\x00\x00\x00"

func TestFlatColumns(t *testing.T) {
	want := []Column{{Name: "n", Type: "I64", Optional: true}, {Name: "s", Type: "STRING"}}
	if got := flatColumns([]byte(flatFooter)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	for end := range len(flatFooter) {
		if got := flatColumns([]byte(flatFooter[:end])); got != nil {
			t.Errorf("%d bytes give %+v", end, got)
		}
	}
}

func FuzzFlatColumns(f *testing.F) {
	f.Add([]byte(flatFooter))
	f.Fuzz(func(_ *testing.T, footer []byte) { flatColumns(footer) })
}
