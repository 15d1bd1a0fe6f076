// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// binding converts VALUES to the columns of a table.
type binding struct {
	schema   *arrow.Schema // the written columns, in the order of VALUES
	converts []convert.Func
	// padded is set if the library needs columns that VALUES leaves out; see pad.
	padded bool
}

// findColumn returns the index of the column of a name, or else of the only one that differs in case.
func findColumn(columns []iceberg.NestedField, name string) (int, error) {
	var similar []int
	for i, c := range columns {
		if c.Name == name {
			return i, nil
		}
		if strings.EqualFold(c.Name, name) {
			similar = append(similar, i)
		}
	}
	switch len(similar) {
	case 0:
		return 0, fmt.Errorf("it has no column %q; add the column, or remove it from VALUES", name)
	case 1:
		return similar[0], nil
	}
	return 0, fmt.Errorf("its columns %q and %q both match %q; write the exact name in VALUES",
		columns[similar[0]].Name, columns[similar[1]].Name, name)
}

// bind matches VALUES and columns by name.
func bind(t *table.Table, values []descriptor.Column, p sdk.Payloads) (*binding, error) {
	b, columns, fields := &binding{}, t.Schema().Fields(), []arrow.Field(nil)
	written := make([]bool, len(columns))
	for i, v := range values {
		at, err := findColumn(columns, v.Name)
		if err != nil {
			return nil, err
		}
		if written[at] {
			return nil, fmt.Errorf("VALUES names its column %q twice", columns[at].Name)
		}
		c := columns[at]
		to, err := table.TypeToArrowType(c.Type, false, false)
		if err != nil {
			return nil, fmt.Errorf("its column %q: %w", c.Name, err)
		}
		field := arrow.Field{Name: c.Name, Type: to, Nullable: !c.Required}
		f := convert.To(p.Value(i).DataType(), field)
		if base, _ := v.Base(); f == nil {
			return nil, fmt.Errorf("its column %q is %s and cannot take a value of type %s; convert the value in VALUES",
				c.Name, c.Type, base)
		}
		written[at], fields, b.converts = true, append(fields, field), append(b.converts, f)
	}
	for i, c := range columns {
		if c.Required && c.WriteDefault == nil && !written[i] {
			return nil, fmt.Errorf("its column %q is required; add it to VALUES", c.Name)
		}
		_, nested := c.Type.(iceberg.NestedType)
		spec := t.Spec()
		b.padded = b.padded || !written[i] && (nested || len(spec.FieldsBySourceID(c.ID)) > 0)
	}
	b.schema = arrow.NewSchema(fields, nil)
	return b, nil
}

// stage returns a copy of the valid rows of p, or nil if there are none, and answers all rows.
func (b *binding) stage(p sdk.Payloads, a *sdk.Answers) (arrow.RecordBatch, error) {
	faults, columns := map[int]string{}, make([]arrow.Array, len(b.converts))
	for i, f := range b.converts {
		columns[i] = f(convert.Borrow(p.Value(i)), func(row int, reason string) {
			if faults[row] == "" {
				faults[row] = fmt.Sprintf("the value of column %q %s", b.schema.Field(i).Name, reason)
			}
		})
	}
	all := array.NewRecordBatch(b.schema, columns, int64(p.Len()))
	var runs []arrow.RecordBatch
	var answers sdk.Answers
	from := 0
	for _, bad := range append(slices.Sorted(maps.Keys(faults)), p.Len()) {
		if from < bad {
			runs = append(runs, all.NewSlice(int64(from), int64(bad)))
			answers.Delivered(p.ID(from), p.ID(bad-1))
		}
		if from = bad + 1; bad < p.Len() {
			answers.Rejected(p.ID(bad), p.ID(bad), faults[bad])
		}
	}
	record, err := concatenate(runs)
	if err == nil {
		*a = answers
	}
	return record, err
}

// concatenate copies records into one. It returns nil if there are none.
func concatenate(records []arrow.RecordBatch) (_ arrow.RecordBatch, err error) {
	if len(records) == 0 {
		return nil, nil
	}
	columns, parts := make([]arrow.Array, records[0].NumCols()), make([]arrow.Array, len(records))
	for c := range columns {
		for i, r := range records {
			parts[i] = r.Column(c)
		}
		if columns[c], err = array.Concatenate(parts, memory.DefaultAllocator); err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(records[0].Schema(), columns, int64(columns[0].Len())), nil
}
