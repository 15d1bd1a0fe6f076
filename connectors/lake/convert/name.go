// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Name returns the name of a type for messages. It is that of NSPL where there is one.
func Name(t arrow.DataType) string {
	switch t := t.(type) {
	case *arrow.ListType:
		return "VEC<" + Name(t.Elem()) + ">"
	case *arrow.FixedSizeListType:
		return fmt.Sprintf("ARRAY<%s, %d>", Name(t.Elem()), t.Len())
	case *arrow.MapType:
		return "MAP(" + Name(t.KeyType()) + ", " + Name(t.ItemType()) + ")"
	case *arrow.StructType:
		var members []string
		for _, f := range t.Fields() {
			members = append(members, f.Name+" "+Name(f.Type))
		}
		return "STRUCT(" + strings.Join(members, ", ") + ")"
	}
	if d, ok := DecimalType(t); ok {
		return d.String()
	}
	for _, s := range types.Scalars {
		if s.Arrow().ID() == t.ID() {
			return s.String()
		}
	}
	return t.String()
}

// DecimalType returns the DECIMAL that has the Arrow type t, if there is one.
func DecimalType(t arrow.DataType) (_ types.Type, ok bool) {
	d, ok := t.(*arrow.Decimal128Type)
	if !ok || d.Precision < 1 || d.Precision > decimal.MaxPrecision || d.Scale < 0 || d.Scale > d.Precision {
		return types.Type{}, false
	}
	return types.DecimalOf(int(d.Precision), int(d.Scale)), true
}
