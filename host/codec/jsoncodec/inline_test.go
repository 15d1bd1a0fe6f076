// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"slices"
	"testing"
)

func TestBindSchemaIgnoresCase(t *testing.T) {
	_, schema, _ := parseBinding("id INTEGER I64\nkind STRING OPTIONAL STRING\nat STRING OPTIONAL DATETIME")
	plan, bad := BindSchema(schema)
	if bad != nil {
		t.Fatal(bad)
	}
	cases := map[string]string{
		`{"id":1,"kind":"a"}`:                          `1 "a" null`,
		`{"ID":1,"At":"1970-01-01T00:00:01Z","X":[1]}`: `1 null 1000000000ns`,
		`{"id":1,"Kind":"b"}`:                          `1 "b" null`,
		`{"id":1,"kind":"a","Kind":"b"}`:               `1 "a" null`,
		`{"id":1,"Kind":"b","kind":"a"}`:               `1 "a" null`,
		`{"\u0049d":1,"\u212aind":"Kelvin sign"}`:      `1 null null`,
	}
	// Each payload is decoded after the decoder has learned the layout of each other one.
	for before := range cases {
		for payload, want := range cases {
			payloads := slices.Repeat([][]byte{[]byte(before)}, 3*fewestRows)
			payloads[fewestRows] = []byte(payload)
			if rows, rejects := decodeAll(t, plan.NewDecoder(), payloads...); rows[fewestRows] != want {
				t.Errorf("%s after %s: got %s %v, want %s", payload, before, rows[fewestRows], rejects, want)
			}
		}
	}
}
