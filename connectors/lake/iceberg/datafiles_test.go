// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"strings"
	"testing"
)

// The store of the integration tests accepts some names that others reject.
func TestStorableName(t *testing.T) {
	const data = "s3://lake/t/data/"
	longest := "k=" + strings.Repeat("x", 253) + "/"
	for directories, want := range map[string]string{
		longest:                    longest,
		"k" + longest:              "",
		strings.Repeat(longest, 4): "",
		"k=../":                    "",
		"k=/":                      "",
	} {
		got := storableName(data+directories+"f.parquet", data)
		if got != data+want+"f.parquet" {
			t.Errorf("%s is stored as %s", directories, got)
		}
	}
}
