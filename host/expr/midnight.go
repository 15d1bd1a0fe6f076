// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Outside SQL, a DATE appears as the DATETIME of its midnight, and a WIDE_DATETIME as a DATETIME too. This
// file converts between the three, also inside nested values.

const (
	dateOutOfRange      = "a DATE outside the years 1678 to 2261 cannot be a DATETIME"
	timestampOutOfRange = "a timestamp outside the years 1678 to 2261 cannot be a DATETIME"
)

// OutOfRange returns the reason why ConvertDates cannot make a DATETIME of a value of type t.
func OutOfRange(t types.Type) string {
	if t.Has(types.WideDatetime) {
		return timestampOutOfRange
	}
	return dateOutOfRange
}

var (
	distantDate      = &builtin.Defect{Overflow: true, Text: dateOutOfRange + "; use CAST(.. AS DATE) or ENCODE .. WITH DATES"}
	distantTimestamp = &builtin.Defect{Overflow: true, Text: timestampOutOfRange + "; cast it to text in a view"}
	notMidnight      = &builtin.Defect{Text: "the time is not midnight UTC; CAST(.. AS DATE) drops the time of day"}
)

// SameButForDates reports whether two types are equal if each DATE and WIDE_DATETIME counts as a DATETIME.
func SameButForDates(a, b types.Type) bool { return a.WithDatetimes().Equal(b.WithDatetimes()) }

// dateConversion is the node of an implicit conversion.
type dateConversion struct {
	node
	original operand
}

// restoreDates undoes the implicit conversion of x, if its operand has the type to.
func restoreDates(x *operand, to types.Type) {
	if converted, ok := x.node.(*dateConversion); ok && converted.original.typ.Equal(to) {
		x.typ, x.node = to, converted.original.node
	}
}

// adaptDates converts x to another type, if they are SameButForDates.
func adaptDates(x *operand, to types.Type) {
	restoreDates(x, to)
	if x.bad || x.typ.Equal(to) || !SameButForDates(x.typ, to) {
		return
	}
	defect := distantDate
	if to.Has(types.Date) {
		defect = notMidnight
	} else if x.typ.Has(types.WideDatetime) {
		defect = distantTimestamp
	}
	work := func(f *frame) {
		converted, failed := ConvertDates(f.args[0].data(), to.Arrow(), f.run.env.alloc())
		valid := f.out.valid
		f.out = f.run.own(converted, to, f.out.konst)
		if to.IsScalar() { // column.data omits the nulls
			f.out.valid, f.out.src = valid, nil
		}
		for _, row := range failed {
			if f.wanted(row) {
				f.reject(row, defect)
			}
		}
	}
	x.node = &dateConversion{&call{site: newSite("conversion to "+to.String(), to, []operand{*x}), work: work}, *x}
	x.typ = to
}

// ConvertDates returns a column with a type that is SameButForDates, which the caller releases. failed
// lists the rows, in order, that have a value without an equivalent. A WIDE_DATETIME drops nanoseconds.
func ConvertDates(column arrow.ArrayData, to arrow.DataType, alloc memory.Allocator) (_ arrow.Array, failed []int) {
	data, failed := convertDates(column, to, alloc)
	defer data.Release()
	return array.MakeFromData(data), failed
}

func convertDates(d arrow.ArrayData, to arrow.DataType, alloc memory.Allocator) (_ arrow.ArrayData, failed []int) {
	buffers, children := slices.Clone(d.Buffers()), slices.Clone(d.Children())
	nested, isNested := to.(arrow.NestedType)
	switch {
	case arrow.TypeEqual(d.DataType(), to):
	case isNested:
		for i, f := range nested.Fields() {
			var parts []int
			children[i], parts = convertDates(children[i], f.Type, alloc)
			defer children[i].Release()
			failed = appendOwners(failed, d, parts)
		}
		slices.Sort(failed)
	default:
		buffers[1] = memory.NewResizableBuffer(alloc)
		defer buffers[1].Release()
		buffers[1].Resize((d.Offset() + d.Len()) * to.(arrow.FixedWidthDataType).Bytes())
		failed = convertDateValues(buffers[1].Bytes(), to, d)
	}
	failed = slices.DeleteFunc(slices.Compact(failed), func(row int) bool {
		return d.NullN() != 0 && buffers[0] != nil && !bitutil.BitIsSet(buffers[0].Bytes(), d.Offset()+row)
	})
	return array.NewData(to, d.Len(), buffers, children, d.NullN(), d.Offset()), failed
}

// appendOwners appends the rows of a nested column that contain any of some sorted rows of its child.
func appendOwners(rows []int, d arrow.ArrayData, parts []int) []int {
	for row := 0; row < d.Len() && len(parts) > 0; row++ {
		from, to := d.Offset()+row, d.Offset()+row+1
		if d.DataType().ID() != arrow.STRUCT {
			from, to = batch.Items(d, row, row+1)
		}
		if i, _ := slices.BinarySearch(parts, from); i < len(parts) && parts[i] < to {
			rows = append(rows, row)
		}
	}
	return rows
}

// convertDateValues writes the values of a column as another of the three types, at the same offset.
func convertDateValues(dst []byte, to arrow.DataType, d arrow.ArrayData) (failed []int) {
	split, toDate, toWide := dateSplitter(d), to.ID() == arrow.DATE32, types.IsWide(to)
	for row := range d.Len() {
		day, nanos := split(row)
		at, ok := d.Offset()+row, false
		switch {
		case toDate:
			arrow.GetData[int32](dst)[at] = int32(day)
			ok = nanos == 0 && day >= temporal.MinDate && day <= temporal.MaxDate
		case toWide:
			arrow.GetData[temporal.Timestamp](dst)[at], ok = temporal.JoinTimestamp(int64(day), nanos)
		default:
			arrow.GetData[int64](dst)[at], ok = temporal.Join(int64(day), nanos)
		}
		if !ok {
			failed = append(failed, row)
		}
	}
	return failed
}

// dateSplitter returns a function that gives the date of a row and the nanoseconds since its midnight.
func dateSplitter(d arrow.ArrayData) func(row int) (temporal.Date, int64) {
	if d.DataType().ID() == arrow.DATE32 {
		days := arrow.GetValues[int32](d, 1)
		return func(row int) (temporal.Date, int64) { return temporal.Date(days[row]), 0 }
	}
	times := arrow.GetValues[int64](d, 1)
	if types.IsWide(d.DataType()) {
		return func(row int) (temporal.Date, int64) { return temporal.Timestamp(times[row]).Split() }
	}
	return func(row int) (temporal.Date, int64) { return temporal.Split(times[row]) }
}
