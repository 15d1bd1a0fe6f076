// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestInferSamples(t *testing.T) {
	for _, c := range []struct {
		format Format
		// message is a part of the notes or of the error.
		text, columns, message string
	}{
		{JSON, `[{"a":1},{"a":2.5,"b":[true]}]`, "a DOUBLE, b LIST<BOOLEAN>", ""},
		{JSON, `{"a":null}`, "a VARCHAR", "no value"},
		{JSON, `{"a":1}{"a":{}}`, "a JSON", "no other type"},
		{JSON, `{"a":1,"":2}`, "a BIGINT", "left out"},
		{JSON, `[1,2]`, "", "no JSON objects"},
		{CSV, "a,b\n1,2026-01-31\n", "a BIGINT, b DATE", ""},
		{CSV, "a;b\n1,5;x\n", "a VARCHAR, b VARCHAR", "decimal commas"},
		{CSV, "a,b\n1,31.01.2026\n", "a BIGINT, b VARCHAR", "strptime(b, '%d.%m.%Y')"},
		{CSV, "a,b\n1, 2\n", "a BIGINT, b VARCHAR", "trim(b)"},
		{CSV, "1,2\n3,4\n", "", "looks like data"},
		{CSV, "a,a\n1,2\n", "", "the same name"},
		{CSV, "a,b\n1,\xe9\n", "", "not UTF-8"},
		{CSV, "\n", "", "empty"},
	} {
		found, err := InferSamples(c.format, []descriptor.Sample{{Name: "in", Payloads: [][]byte{[]byte(c.text)}}})
		var columns []string
		for _, table := range found.Tables {
			for _, column := range table.Columns {
				columns = append(columns, column.Name+" "+column.Type)
			}
		}
		message := fmt.Sprint(found.Notes, err)
		if strings.Join(columns, ", ") != c.columns || !strings.Contains(message, c.message) {
			t.Errorf("%q: got %q and %s, want %q and %q", c.text, columns, message, c.columns, c.message)
		}
	}
}
