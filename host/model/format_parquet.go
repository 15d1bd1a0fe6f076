// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// parquetFormat leaves the files to a connector of its own, which exchanges columns with the node.
var parquetFormat = format{
	inline: func(schema *types.Schema) (*Codec, []binding.Mismatch) {
		layout, err := arrowipc.SchemaMessage(schema.Arrow())
		if err != nil {
			return nil, []binding.Mismatch{{Field: string(schema.Field(0).Name), Text: "cannot be bound: " + err.Error()}}
		}
		return &Codec{
			Columnar: true, Payloads: codec.Format{Name: "parquet", Layout: layout},
			NewDecoder: func() codec.Decoder { return arrowcodec.NewBatchDecoder(schema.Arrow()) },
			NewEncoder: func() codec.Encoder { return nil },
		}, nil
	},
}

// parquetTerms returns the descriptor that takes the place of the client's if the codec is FROM PARQUET.
// It reports an error and returns nil if the client cannot have that format.
func (n *node) parquetTerms(client *ast.CreateClient) *descriptor.Descriptor {
	d := bundled.Parquet(client.Type.Kind())
	if d == nil || client.Plugin {
		n.r.at(fault.StageCheck, fault.ModelCodec, catalog.CodingOf(n.e.def).Span,
			"PARQUET is a format of whole files, so it needs a FILE or S3 source or sink", "use JSON, CSV, AVRO or PROTOBUF here")
		return nil
	}
	d.Sink.AnyValues = false // the columns are those of the codec, not of a VALUES clause
	return d
}

// columnValues sends the fields of the constructed record to the sink as VALUES.
func (n *node) columnValues(plan *Emitter) {
	scope := construct.NewTransformScope(n.records(), plan.Codec.Schema).Finished()
	for i, f := range plan.Codec.Schema.Fields() {
		checked, faults := expr.Check(&ast.Path{Scope: ast.ScopeOutput, Field: ast.Ident{Name: f.Name}}, scope, expr.Options{})
		if n.r.all(faults); checked == nil {
			return
		}
		plan.Values = append(plan.Values, Computed{Program: expr.Compile(checked), Operation: opValues, Index: i})
		plan.Sink.Values = append(plan.Sink.Values, f)
	}
}
