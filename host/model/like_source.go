// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A check without a node cannot ask the source. A table with LIKE SOURCE is then unresolved: it is in
// the catalog without ast.Compiled or parts, and so is every view that reads it. Their readers are
// not validated.

// DescribeSources supplies the columns of LIKE SOURCE and the tables of mirrors. If describe is nil, they
// stay unresolved, and the result must not be stored.
func DescribeSources(describe infer.Describer) Option {
	return func(c *candidate) { c.describe = describe }
}

// inferColumns completes the definition of e if it is a new table with LIKE SOURCE or a Protobuf message.
// It returns nil unless the table is invalid or stays unresolved.
func (c *candidate) inferColumns(e *entry) (failure *generations.Outcome) {
	table, ok := e.def.(*ast.CreateTable)
	if !ok || (table.Like == nil || table.Inferred != nil) && !lacksMessage(table) {
		return nil
	}
	if !c.now.HasDependencies(table) { // the builder reports that
		return &generations.Outcome{}
	}
	if errs := c.checkIncludingTypes(table); errs != nil {
		return &generations.Outcome{Errors: errs}
	}
	source, errs := c.describeTable(table)
	if source == nil && errs == nil {
		return &generations.Outcome{}
	}
	switch {
	case errs != nil:
	case table.Inferred != nil: // REBIND changes the descriptors, but not the columns
		source = new(*source)
		source.Columns = table.Inferred.Columns
		table = new(*table)
		table.Inferred = source
	default:
		table, errs = infer.WithInferred(table, source)
	}
	if errs != nil {
		return &generations.Outcome{Errors: errs}
	}
	if warning := infer.TypeWarning(table); warning != "" {
		c.sampleReports = append(c.sampleReports, object(c.now.Ref(table))+warning)
	}
	e.def, e.written, c.now = table, table, c.now.With(table)
	return nil
}

// describeTable asks the source of a table for its columns. Without a node, it returns those of the table that
// this one replaces, or else nothing.
func (c *candidate) describeTable(table *ast.CreateTable) (*descriptor.SourceTable, fault.Diagnostics) {
	if table.Decode.Protobuf != nil {
		return c.describeMessage(table)
	}
	query, errs := infer.QueryFor(c.now, table.Source.Connection)
	parquet := c.now.Client(table).Type.Parquet() // not nil for files and objects
	isTopic := table.Source.Form.Traits().KeyedRecords
	format, span := table.Decode.Format, table.Like.Span
	sampled := (parquet != nil || isTopic) && (format == ast.InlineJSON || format == ast.InlineCSV)
	switch {
	case errs != nil:
		return nil, errs
	case table.Captured() && !c.now.Client(table).Traits().Captures:
		return nil, missingDecode(table)
	case table.Captured() && query.Options[descriptor.TableOption] == "":
		return nil, infer.SourceError(table.Source.Span, "the table does not name its source table", "add SNAPSHOT TABLE 'name'")
	case isTopic && !usesRegistry(format) && format != ast.InlineJSON:
		return nil, infer.SourceError(table.Decode.Span, "LIKE SOURCE cannot infer the columns of a topic in this format",
			"write DECODE JSON, AVRO or PROTOBUF, or declare the columns")
	case parquet != nil && table.Decode.Codec.Name != "":
		return nil, infer.SourceError(table.Decode.Span, "LIKE SOURCE cannot infer columns through a codec",
			"declare the columns as in the codec's schema")
	case parquet != nil && !sampled && format != ast.InlineAvro && format != ast.InlineParquet:
		return nil, infer.SourceError(table.Decode.Span, "only the columns of JSON, CSV, Avro and Parquet files can be inferred",
			"declare them, or name a message with DECODE PROTOBUF USING RESOURCE")
	case c.describe == nil:
		old, ok := c.base.Find(c.now.Ref(table)).(*ast.CreateTable)
		if ok && astutil.Shape(old.Source.Options) == astutil.Shape(table.Source.Options) && old.Decode.Format == format {
			return old.Inferred, nil
		}
		return nil, nil
	}

	query.Format = strings.ToLower(string(format))
	if parquet != nil && format == ast.InlineParquet {
		query.Kind = parquet.Kind
	}
	found, err := c.describe(query)
	if name := query.Options[descriptor.TableOption]; err == nil && len(found.Tables) == 0 && name != "" {
		return nil, infer.SourceError(table.Source.Span, fmt.Sprintf("the source has no table %q", name),
			"check its spelling and case, and that the client's user may see it")
	}
	if err == nil && len(found.Tables) != 1 {
		err = fmt.Errorf("the connector reports %d tables instead of one", len(found.Tables))
	}
	if err != nil {
		return nil, infer.SourceError(span, "the columns of the source cannot be read: "+err.Error(),
			"LIKE SOURCE connects when the table is created; fix the cause, or declare the columns if it is only unavailable")
	}
	source := infer.ChoiceFor(c.dialect, table.Like.IncludingTypes).Apply(found.Tables[0])
	if sampled {
		c.sampleReports = append(c.sampleReports, infer.SampleReport(table, found)...)
	}
	if usesRegistry(format) {
		if err := inferFromLayout(&source, format); err != nil {
			return nil, infer.SourceError(span, "the schema of the source cannot be used: "+err.Error(), "")
		}
	}
	if table.Captured() && len(table.Key) == 0 && infer.UnfitReason(source) != "" {
		return nil, infer.SourceError(span, "the source table cannot be followed: "+infer.UnfitReason(source),
			"if it has unique columns that are never null, add PRIMARY KEY (column, ...) after LIKE SOURCE")
	}
	return &source, nil
}

// messageSource returns the descriptor.SourceTable.Source of a message in a resource. It omits the name of the
// resource, which can change.
func messageSource(m *ast.ProtobufMessage) string {
	return fmt.Sprintf("%s@%d", m.Message.Value, m.Version.Number)
}

// lacksMessage reports whether a table names a Protobuf message whose descriptors it does not have yet.
func lacksMessage(table *ast.CreateTable) bool {
	m := table.Decode.Protobuf
	return m != nil && (table.Inferred == nil || table.Inferred.Source != messageSource(m))
}

// describeMessage is describeTable for DECODE PROTOBUF USING RESOURCE.
func (c *candidate) describeMessage(table *ast.CreateTable) (*descriptor.SourceTable, fault.Diagnostics) {
	m := table.Decode.Protobuf
	source := &descriptor.SourceTable{Source: messageSource(m), Message: m.Message.Value}
	var err error
	if c.compileProtobuf != nil {
		source.Layout, err = c.compileProtobuf(&ast.ProtobufCodec{Resource: m.Resource, Version: m.Version, Message: m.Message})
	}
	if err == nil && source.Layout == nil { // the files are not available offline
		old, ok := c.base.Find(c.now.Ref(table)).(*ast.CreateTable)
		if ok && old.Inferred != nil && old.Inferred.Source == source.Source {
			return old.Inferred, nil
		}
		return nil, nil
	}
	if err == nil {
		err = inferFromLayout(source, ast.InlineProtobuf)
	}
	if err != nil {
		return nil, fault.Diagnostics{fault.At(fault.StageCheck, cmp.Or(fault.CodeOf(err), fault.ModelCodec), m.Message.Span,
			fmt.Sprintf("RESOURCE %s: %v", m.Resource.Name, err),
			"MESSAGE takes the full name, such as 'shop.Order'; to change a .proto file, upload a new version")}
	}
	return source, nil
}

// isUnresolved reports whether a name may stand for a table or view whose columns only a node can tell.
func (c *candidate) isUnresolved(name ident.Name) bool {
	ref := c.ref(c.now.InputKind(name), name)
	if ast.IsSQL(ref.Kind) {
		return c.describe == nil && c.now.Find(c.ref(ident.KindRelay, name)) == nil && !c.sql.pending[ref]
	}
	return ref.Kind == ident.KindNone && mirrors.MayCreate(c.now, name)
}

// uncheckedWarning is the warning for a reader of an unresolved table or view.
func uncheckedWarning(reader ident.Ref, input ident.Name, span fault.Span) fault.Diagnostic {
	return fault.At(fault.StagePlan, fault.SQLSource, span,
		object(reader)+" is not checked offline, because the columns of "+string(input)+" come from a source",
		"the node checks it when it is created")
}
