// SPDX-License-Identifier: Apache-2.0

package charset

import "testing"

func TestLookupAliases(t *testing.T) {
	for alias, want := range map[string]string{
		"1252": "windows-1252", "932": "shift_jis", "850": "cp850", "Latin-1": "iso-8859-1",
		"65001": "utf-8", "utf8mb4": "utf-8", "UTF-8-BOM": "utf-8",
		"1": "unknown", "": "unknown", "ansi": "unknown",
	} {
		got := "unknown"
		c, ok := Lookup(alias)
		if c != nil {
			got = c.Name
		} else if ok {
			got = "utf-8"
		}
		if got != want {
			t.Errorf("Lookup(%q) = %s, want %s", alias, got, want)
		}
	}
}
