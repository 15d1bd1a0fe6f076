// SPDX-License-Identifier: Apache-2.0

package model

import (
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// fileMetadata is the scope `metadata` of a FILE source (nspl 6.3).
var fileMetadata = types.NewSchema("metadata", []types.Field{
	{Name: "path", Type: types.Of(types.String)},
	{Name: "line", Type: types.Of(types.I64)},
	{Name: "offset", Type: types.Of(types.I64)},
})

// ingestor checks an ingestor (nspl 14). Its failures happen before a branch exists, so its expressions and error records have none.
func (n *node) ingestor() {
	b, def := n.b, n.e.def.(*ast.CreateIngestor)
	plan := &Ingestor{Definition: def, GeneralLog: def.OnGeneral.Policy == ast.PolicyLog, Timestamp: Timestamp{At: -1}}
	plan.Client = b.clientFor(n.r, def.Source.ClientName(), def.Source.SourceKind())
	n.source(def, plan)
	n.decoder(def, plan)
	n.timestamp(def, plan)
	if n.routes(&plan.Node, def.Filter, def.Routes) && plan.Client != nil && n.add(&plan.Node) {
		b.g.Ingestors = append(b.g.Ingestors, plan)
	}
}

// source checks the FROM clause.
func (n *node) source(def *ast.CreateIngestor, plan *Ingestor) {
	file, ok := def.Source.(*ast.FileSource)
	if !ok {
		n.r.check(fault.ModelUnsupported, def.Source.Where(), "sources of type "+string(def.Source.SourceKind())+" are not supported by this version")
		return
	}
	if problem := relativePath(file.Path.Value); problem != "" {
		n.r.check(fault.ModelPath, file.Path.Span, "the path of a FILE source "+problem)
	}
	if file.MaxParallel.Value == 0 {
		n.r.check(fault.ModelRange, file.MaxParallel.Span, "PARALLEL MAX is at least 1")
	}
	n.metadata, n.metadataRead = fileMetadata, make([]bool, fileMetadata.Len())
	plan.Source = Source{
		Kind: strings.ToLower(string(file.SourceKind())), Options: map[string]string{"path": file.Path.Value}, Metadata: n.metadata, MetadataRead: n.metadataRead,
	}
	if file.Whole {
		plan.Source.Options["whole"] = "true"
	}
	if file.Follow {
		plan.Source.Options["follow"], plan.Source.Endless = "true", true
	}
	plan.Mode = SourceMode{Ack: true, Parallel: true, Max: file.MaxParallel.Value, AckTimeout: duration(file.Ack.Timeout), Retry: checkRetry(n.r, file.Ack.Retry)}
	plan.Quiesce = QuiesceSuspend
}

// decoder finds the codec, which must decode (nspl 5.2).
func (n *node) decoder(def *ast.CreateIngestor, plan *Ingestor) {
	if def.Decode == nil {
		n.r.check(fault.ModelEmpty, def.Source.Where(), n.word()+" needs DECODE USING")
		return
	}
	codec := n.b.g.Codec(def.Decode.Name)
	if codec == nil {
		return
	}
	if codec.NewDecoder == nil {
		n.r.check(fault.ModelDirection, def.Decode.Span, object(codec.Ref)+" cannot decode: it has no ON INGESTION", codec.Ref)
		return
	}
	plan.Codec, n.input = codec, codec.Schema
}

// timestamp checks TIMESTAMP AT against the schema of the codec (nspl 14.2). A paced domain admits rows by time, so it needs one (nspl 11.4).
func (n *node) timestamp(def *ast.CreateIngestor, plan *Ingestor) {
	if def.Timestamp == nil {
		if n.b.c.paced {
			n.r.at(fault.StageCheck, fault.ModelTimestamp, n.r.name(), "the domain is PACED, and "+n.word()+" does not say when its records happened",
				"write TIMESTAMP AT field or TIMESTAMP NOW before the first TO")
		}
		return
	}
	plan.Timestamp.Declared, plan.Timestamp.Now = true, def.Timestamp.At == nil
	if def.Timestamp.At == nil || n.input == nil {
		return
	}
	at := *def.Timestamp.At
	column, ok := n.input.Index(at.Name)
	if !ok {
		n.r.at(fault.StageResolve, fault.ModelTimestamp, at.Span, "SCHEMA "+string(n.input.Name())+" has no field "+string(at.Name), expr.FieldHint(at.Name, n.input),
			n.b.c.ref(ident.KindSchema, n.input.Name()))
		return
	}
	if t := n.input.Field(column).Type; t.Scalar != types.Datetime {
		n.r.check(fault.ModelTimestamp, at.Span, "TIMESTAMP AT needs a DATETIME, but "+string(at.Name)+" is "+t.String())
		return
	}
	plan.Timestamp.At = column
}
