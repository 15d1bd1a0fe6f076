// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// fieldMap translates between the fields of a processor's relays and those that its guest knows. They
// differ after a schema change that has kept the guest's state. It is immutable.
type fieldMap struct {
	input   model.GuestSchema
	outputs []model.GuestSchema
	// hidden has the actual columns of each route, of which translate overwrites those that the guest
	// knows. A hidden field copies a hidden input field of the same name and type, or is uninitialized.
	// It is nil if the guest knows the actual input and outputs.
	hidden [][]protocol.Column
	// key is nil if the guest knows the actual fields of the branch key.
	key *batch.KeyForm
	// sensitive means that the guest gets a sensitive field, in its input or its key.
	sensitive bool
}

func newFieldMap(plan *model.WASM) *fieldMap {
	m := &fieldMap{input: plan.GuestInput()}
	differs := m.input.Columns != nil
	for i := range plan.Routes {
		m.outputs = append(m.outputs, plan.GuestOutput(i))
		differs = differs || m.outputs[i].Columns != nil
	}
	if plan.Branch != nil && plan.GuestKey().Columns != nil {
		m.key = batch.NewKeyForm(plan.Branch.StorageName(), plan.GuestKey().Schema)
	}
	m.sensitive = hasSensitiveField(m.input) || plan.Branch != nil && hasSensitiveField(plan.GuestKey())
	if differs {
		for _, output := range m.outputs {
			m.hidden = append(m.hidden, m.hiddenColumns(output))
		}
	}
	return m
}

func hasSensitiveField(s model.GuestSchema) bool {
	for i := range s.Len() {
		if s.Actual.Field(s.Column(i)).Sensitive {
			return true
		}
	}
	return false
}

func (m *fieldMap) hiddenColumns(output model.GuestSchema) []protocol.Column {
	columns := make([]protocol.Column, output.Actual.Len())
	for i, f := range output.Actual.Fields() {
		columns[i].Source = protocol.Uninitialized
		from, ok := m.input.Actual.Index(f.Name)
		if !ok || !m.input.Hides(from) {
			continue
		}
		if source := m.input.Actual.Field(from); source.SameShape(f) && (f.Sensitive || !source.Sensitive) {
			columns[i] = protocol.Column{Source: protocol.Input, Index: uint32(from)}
		}
	}
	return columns
}

// keyText returns a branch key as nervix_init gets it.
func (m *fieldMap) keyText(key *batch.Key) string {
	if m.key == nil {
		return key.DisplayText()
	}
	return key.TextIn(m.key)
}

// prepare encodes the columns of an input batch that the guest knows. See InputEncoder.Prepare.
func (m *fieldMap) prepare(encoder *protocol.InputEncoder, record arrow.RecordBatch, firstToken uint64) error {
	if m.input.Schema == m.input.Actual {
		return encoder.Prepare(record, firstToken)
	}
	columns := make([]arrow.Array, m.input.Len())
	for i, f := range m.input.Arrow().Fields() {
		// Memory of the default allocator stays valid after its release.
		converted, failed := expr.ConvertDates(record.Column(m.input.Column(i)).Data(), f.Type, memory.DefaultAllocator)
		defer converted.Release()
		if len(failed) > 0 {
			return fault.New(fault.WasmUnencodable, "wasmproc.prepare", ident.Ref{},
				"field "+f.Name+": "+expr.OutOfRange(m.input.Actual.Field(m.input.Column(i)).Type), nil)
		}
		columns[i] = converted
	}
	known := array.NewRecordBatch(m.input.Arrow(), columns, record.NumRows())
	defer known.Release() // record keeps the columns alive for the encoder
	return encoder.Prepare(known, firstToken)
}

// translate rewrites the columns of a decoded group to refer to the actual input and output fields.
func (m *fieldMap) translate(g *protocol.Group) {
	if m.hidden == nil {
		return
	}
	isInput := func(c protocol.Column) bool { return c.Source == protocol.Input }
	for i := range g.Outputs {
		out := &g.Outputs[i]
		columns := slices.Clone(m.hidden[out.Route])
		if !slices.ContainsFunc(out.Columns, isInput) { // its rows need not have a source to copy from
			for k := range columns {
				columns[k] = protocol.Column{Source: protocol.Uninitialized}
			}
		}
		for k, c := range out.Columns {
			if isInput(c) {
				c.Index = uint32(m.input.Column(int(c.Index)))
			}
			columns[m.outputs[out.Route].Column(k)] = c
		}
		out.Columns = columns
	}
}
