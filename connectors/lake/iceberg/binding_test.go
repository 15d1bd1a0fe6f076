// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"fmt"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
)

func TestFindColumn(t *testing.T) {
	columns := []iceberg.NestedField{{Name: "ID"}, {Name: "Id"}, {Name: "City"}}
	for name, want := range map[string]string{"Id": "1 <nil>", "city": "2 <nil>", "id": "both match", "x": "no column"} {
		if got := fmt.Sprint(findColumn(columns, name)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
