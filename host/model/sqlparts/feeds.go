// SPDX-License-Identifier: Apache-2.0

package sqlparts

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A view reads a stored view through the feed of its result table. The table gets that route with its first
// reader, whichever release has compiled it, and then keeps it.

// FeedKinds lists the kinds of operators that can have a feed.
var FeedKinds = []ident.Kind{ident.KindResultTable, ident.KindAggregator}

// FeedOf returns what is recorded about the feed of an operator, or the zero value. def may be nil.
func FeedOf(def ast.Definition) ast.Feed {
	if !ast.IsGenerated(def) || def.Head().Generated.Feed == nil {
		return ast.Feed{}
	}
	return *def.Head().Generated.Feed
}

// FeedOperator returns the operator of a view whose feed has, or would have, the given relay, or nil.
func FeedOperator(definitions catalog.Catalog, relay ident.Name) ast.Definition {
	name, ok := strings.CutSuffix(string(relay), ast.WeightedSuffix)
	if !ok {
		return nil
	}
	for _, kind := range FeedKinds {
		def := definitions.Find(ident.Ref{Kind: kind, Name: ident.Name(name)})
		if ast.OwnerOf(def).Kind == ident.KindView {
			return def
		}
	}
	return nil
}

// FeedReadBy returns the operator whose feed a part reads, or nil.
func FeedReadBy(definitions catalog.Catalog, part ast.Definition) ast.Definition {
	reader, ok := part.(*ast.CreateProcessor)
	if !ok {
		return nil
	}
	return FeedOperator(definitions, reader.Inputs.From[0].Relay.Name)
}

// SerialTest returns the condition `_readers >= serial OR _readers = -serial` of an operator that reads stored
// rows, or nil. It is the first that the operator tests.
func SerialTest(reader ast.Definition) (test *ast.Binary) {
	def, ok := reader.(*ast.CreateProcessor)
	if !ok || def.Filter == nil {
		return nil
	}
	ast.Walk(def.Filter, func(x ast.Expr) bool {
		or, ok := x.(*ast.Binary)
		if test == nil && ok && or.Op == ast.OpOr && comparesReaders(or.X) && comparesReaders(or.Y) {
			test = or
		}
		return test == nil
	})
	return test
}

func comparesReaders(x ast.Expr) bool {
	comparison, ok := x.(*ast.Binary)
	if !ok {
		return false
	}
	path, ok := comparison.X.(*ast.Path)
	return ok && strings.HasPrefix(string(path.Field.Name), string(ast.ReadersField))
}

// ReaderSerial returns the serial with which a generated operator reads a feed or a table with a key, or 0.
func ReaderSerial(reader ast.Definition) (serial int) {
	test := SerialTest(reader)
	if test == nil {
		return 0
	}
	ast.Walk(test.X, func(x ast.Expr) bool {
		if literal, ok := x.(*ast.Literal); ok {
			serial = int(literal.Int)
		}
		return true
	})
	return serial
}

// FieldsReadBy returns the names of the fields that the reader of a feed uses. ok is false if it may
// depend on any field.
func FieldsReadBy(reader ast.Definition) (fields map[ident.Name]bool, ok bool) {
	def, ok := reader.(*ast.CreateProcessor)
	if !ok || !ast.IsGenerated(def) || len(def.Dependencies) > 0 {
		return nil, false
	}
	fields = make(map[ident.Name]bool)
	walkExpressions(def, func(x ast.Expr) {
		if path, isPath := x.(*ast.Path); isPath {
			fields[path.Field.Name] = true
		}
	})
	inherits := slices.ContainsFunc(def.Routes, func(r ast.Route) bool { return r.Construct.Inherit != nil })
	return fields, !inherits
}

// MayFailRows reports whether the reader of a feed has an expression that is not known to succeed.
func MayFailRows(reader ast.Definition) (mayFail bool) {
	def, ok := reader.(*ast.CreateProcessor)
	if !ok {
		return true
	}
	walkExpressions(def, func(x ast.Expr) { mayFail = mayFail || !neverFails(x) })
	return mayFail
}

// walkExpressions visits each part of the expressions of a processor.
func walkExpressions(def *ast.CreateProcessor, visit func(ast.Expr)) {
	descend := func(x ast.Expr) bool {
		visit(x)
		return true
	}
	ast.Walk(def.Filter, descend)
	ast.WalkClause(&def.Inputs, descend)
	ast.WalkClause(&def.Routes, descend)
}

// neverFails reports whether an operation is known to succeed for all values of its operands.
func neverFails(x ast.Expr) bool {
	switch x := x.(type) {
	case *ast.Path, *ast.Literal, *ast.If, *ast.Case, *ast.In, *ast.Between, *ast.Distinct, *ast.TryCast:
		return true
	case *ast.Unary:
		_, constant := x.X.(*ast.Literal)
		return x.Op == ast.OpNot || constant
	case *ast.Binary:
		return slices.Contains([]ast.Op{ast.OpOr, ast.OpAnd, ast.OpEq, ast.OpNe, ast.OpLt, ast.OpLe, ast.OpGt, ast.OpGe}, x.Op)
	case *ast.Call:
		return slices.Contains([]ident.Name{"key_bucket", "is_null", "coalesce"}, x.Name.Name)
	}
	return false
}
