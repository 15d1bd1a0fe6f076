// SPDX-License-Identifier: Apache-2.0

package write

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query"
)

// convertArrays completes the casts to the types of fields. A cast to type[n] gives a list, whereas a
// column of that type stores arrays of a fixed length. The argument is not changed.
func convertArrays(columns []arrow.Array, fields []types.Field) ([]arrow.Array, error) {
	for i, f := range fields {
		if !f.Type.Has(types.Array) {
			continue
		}
		converted, err := convertLists(columns[i].Data(), f.Type.Arrow(), f.External())
		if err != nil {
			return nil, err
		}
		columns = slices.Clone(columns)
		columns[i] = array.MakeFromData(converted)
	}
	return columns, nil
}

// convertLists returns data with a type that has arrays in place of some lists. column is for messages.
func convertLists(data arrow.ArrayData, to arrow.DataType, column string) (_ arrow.ArrayData, err error) {
	parent, isNested := to.(arrow.NestedType)
	switch from := data.DataType(); {
	case from.ID() == arrow.LIST && to.ID() == arrow.FIXED_SIZE_LIST:
		return listsToArrays(array.NewListData(data), to.(*arrow.FixedSizeListType), column)
	case !isNested || from.ID() != to.ID() || arrow.TypeEqual(from, to):
		return data, nil
	}
	children := make([]arrow.ArrayData, parent.NumFields())
	for i, field := range parent.Fields() {
		children[i], err = convertLists(data.Children()[i], field.Type, column)
		if err != nil {
			return nil, err
		}
	}
	return array.NewData(to, data.Len(), data.Buffers(), children, data.NullN(), data.Offset()), nil
}

// listsToArrays copies each list, because a null takes the space of all its elements in an array.
func listsToArrays(lists *array.List, to *arrow.FixedSizeListType, column string) (arrow.ArrayData, error) {
	null := batch.Nulls(to, 1, memory.DefaultAllocator)
	rows := []arrow.Array{array.NewSlice(null, 0, 0)} // Concatenate needs at least one
	for i := range lists.Len() {
		if lists.IsNull(i) {
			rows = append(rows, null)
			continue
		}
		start, end := lists.ValueOffsets(i)
		elements := array.NewSlice(lists.ListValues(), start, end)
		if elements.NullN() > 0 || elements.Len() != int(to.Len()) {
			return nil, query.NewError(fault.WriteNull, "an array of the column `"+column+"` has a null or missing element",
				"declare the column without a length, as in BIGINT[]")
		}
		converted, err := convertLists(elements.Data(), to.Elem(), column)
		if err != nil {
			return nil, err
		}
		row := array.NewData(to, 1, []*memory.Buffer{nil}, []arrow.ArrayData{converted}, 0, 0)
		rows = append(rows, array.MakeFromData(row))
	}
	all, err := array.Concatenate(rows, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	return all.Data(), nil
}
