// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

func TestKeysAreNotRounded(t *testing.T) {
	for _, c := range []struct {
		column catalogColumn
		from   arrow.DataType
		values string // an exact one, and one that would be rounded
	}{
		{catalogColumn{dataType: "datetime", scale: 6}, arrow.FixedWidthTypes.Timestamp_ns, "[1000, 1001]"},
		{catalogColumn{dataType: "decimal", scale: 1}, &arrow.Decimal128Type{Precision: 5, Scale: 2}, `["1.50", "1.51"]`},
		{catalogColumn{dataType: "float"}, arrow.PrimitiveTypes.Float64, "[0.5, 0.1]"},
		{catalogColumn{dataType: "year"}, arrow.PrimitiveTypes.Int64, "[2024, 24]"},
		{catalogColumn{dataType: "time"}, arrow.BinaryTypes.String, `["10:00:00.0", "10:00:00.2"]`},
		{catalogColumn{dataType: "binary", fullType: "binary(3)"}, arrow.BinaryTypes.Binary, `["YWIA", "YWI="]`},
		{catalogColumn{dataType: "char", fullType: "char(3)"}, arrow.BinaryTypes.String, `["ab\t", "abc\t"]`},
		{
			catalogColumn{dataType: "varchar", fullType: "varchar(3)", collation: "utf8mb4_0900_bin"},
			arrow.BinaryTypes.String, `["éé ", "éé  "]`,
		},
	} {
		values, _, err := array.FromJSON(memory.DefaultAllocator, c.from, strings.NewReader(c.values))
		if err != nil || c.column.checkKey(values, 0) != "" || c.column.checkKey(values, 1) == "" {
			t.Errorf("%s does not tell %s apart: %v", c.column.dataType, c.values, err)
		}
	}
}
