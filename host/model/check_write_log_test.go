// SPDX-License-Identifier: Apache-2.0

package model

import "testing"

// Release 0.6 hashes the tables as package fmt prints them.
func TestLoggedTablesHashAsInTheReleasedFormat(t *testing.T) {
	type released struct {
		id        string
		columns   int
		hiddenKey bool
	}
	base := Fingerprint{1, 2, 3}
	got := withLogged(base, []LoggedTable{{ID: "a#1", Columns: 2}, {ID: "b#20", Columns: 13, HiddenKey: true}})
	if want := base.with([]released{{"a#1", 2, false}, {"b#20", 13, true}}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
