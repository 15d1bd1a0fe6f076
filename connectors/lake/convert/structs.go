// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// structs converts members by name, preferring an exact match to one that differs in case. Members
// without a source are null. It returns nil if none has a source.
func (r Rules) structs(from, to *arrow.StructType) Func {
	fields, used := from.Fields(), map[int]bool{}
	sources, converts := make([]int, to.NumFields()), make([]Func, to.NumFields())
	for i, f := range to.Fields() {
		source, exact := from.FieldIdx(f.Name)
		if !exact {
			source = slices.IndexFunc(fields, func(s arrow.Field) bool { return strings.EqualFold(s.Name, f.Name) })
		}
		if source >= 0 {
			sources[i], converts[i] = source, r.To(fields[source].Type, f)
			used[source] = true
		}
		if converts[i] == nil && (source >= 0 || !f.Nullable) {
			return nil
		}
	}
	if len(used) == 0 || len(used) < len(fields) && !r.DropMembers {
		return nil
	}
	return func(column arrow.Array, fail Fail) arrow.Array {
		members := make([]arrow.ArrayData, len(converts))
		for i, f := range to.Fields() {
			if converts[i] == nil {
				members[i] = Nulls(f.Type, column.Len()).Data()
				continue
			}
			members[i] = converts[i](maskedMember(column.(*array.Struct), sources[i]), func(row int, reason string) {
				if column.IsValid(row) {
					fail(row, "has a member "+strconv.Quote(f.Name)+" that "+reason)
				}
			}).Data()
		}
		buffers := []*memory.Buffer{validity(column)}
		return array.MakeFromData(array.NewData(to, column.Len(), buffers, members, column.NullN(), 0))
	}
}

// maskedMember returns a member that is null wherever its struct is. The Parquet writer needs that: it
// shifts the values of a decimal member without nulls into the rows after a null struct.
func maskedMember(structs *array.Struct, index int) arrow.Array {
	member := structs.Field(index)
	if structs.NullN() == 0 || member.DataType().ID() == arrow.NULL {
		return member
	}
	d, nulls := member.Data(), 0
	bits := make([]byte, bitutil.BytesForBits(int64(d.Offset()+d.Len())))
	for row := range d.Len() {
		if structs.IsValid(row) && member.IsValid(row) {
			bitutil.SetBit(bits, d.Offset()+row)
		} else {
			nulls++
		}
	}
	buffers := append([]*memory.Buffer{memory.NewBufferBytes(bits)}, d.Buffers()[1:]...)
	return array.MakeFromData(array.NewData(d.DataType(), d.Len(), buffers, d.Children(), nulls, d.Offset()))
}
