// SPDX-License-Identifier: Apache-2.0

package bucket

import "testing"

func TestIsAuxiliary(t *testing.T) {
	for _, c := range []struct {
		name, selection string
		want            bool
	}{
		{"in/_SUCCESS", "in/", true},
		{"in/_SUCCESS", "in/_SUCCESS", false},
		{"in/_committed_123", "", true},
		{"in/.a.json.crc", "in/", true},
		{"in/_temporary/0/a.json", "in/", true},
		{"in/_temporary/0/a.json", "in/_temporary/", false},
		{"in/_spark_metadata/0", "in/", true},
		{"in/.spark-staging-7/a.json", "in/", true},
		{"in/_temporary_staff/a.json", "in/", false},
		{"in/_day=1/a", "in/", false},
		{"in/_orders.json", "in/", false},
	} {
		if got := IsAuxiliary(c.name, c.selection); got != c.want {
			t.Errorf("IsAuxiliary(%q, %q) = %v", c.name, c.selection, got)
		}
	}
}
