// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

func TestKeysKeepTheirTrailingSpaces(t *testing.T) {
	keys, _, err := array.FromJSON(memory.DefaultAllocator, arrow.BinaryTypes.String,
		strings.NewReader(`["éé ", "éé  ", null, "abc"]`))
	if err != nil {
		t.Fatal(err)
	}
	for maxLength, want := range map[int][]int{0: nil, 2: {0, 1}, 3: {1}, 4: nil} {
		var rejected []int
		c := column{name: "k", typ: pgType{oid: oidVarchar, maxLength: maxLength}}
		c.validateKey(keys, func(row int, _ string) { rejected = append(rejected, row) })
		if !slices.Equal(rejected, want) {
			t.Errorf("a length of %d rejects the rows %v, want %v", maxLength, rejected, want)
		}
	}
}
