// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// reading says what an unqualified or `message` path means at a place.
type reading uint8

const (
	readNone reading = iota
	// readInput reads the original record.
	readInput
	// readLive reads a target field once it is set, before that the same-named input field of equal shape.
	readLive
	// readTarget reads the finished target only.
	readTarget
	// readOutput reads the finished output of the route a key is built for.
	readOutput
	// readTargetThenOutput reads key fields set so far, then the finished output.
	readTargetThenOutput
)

// scope resolves paths for one place. set is shared with the plan that marks target fields as they are set.
type scope struct {
	place string
	// records are the schemas behind qualifiers; nil where the qualifier does not exist.
	records [expr.RecordCount]*types.Schema
	// inputAs is Records.InputAs.
	inputAs ast.Scope
	// target is the record under construction.
	target       *types.Schema
	targetRecord expr.RecordID
	set          []bool
	// finished is the output a key is built from; it has no qualifier but message.
	finished      *types.Schema
	bare, message reading
	// generated says that the record was made by the node, as in set-only routes.
	generated bool
	// metadataRead is Records.MetadataRead.
	metadataRead []bool
	// lowerCaseHeaders is Records.LowerCaseHeaders.
	lowerCaseHeaders bool
	// midnight is Records.Midnight.
	midnight bool
	// hashMap is Records.HashMap.
	hashMap func(ident.Name) *expr.HashMap
	expr.UDFs
	// warn is Records.Warn.
	warn func(fault.Diagnostic)
}

func (r Records) scope() *scope {
	s := &scope{place: r.Place, metadataRead: r.MetadataRead, warn: r.Warn, midnight: r.Midnight}
	s.lowerCaseHeaders, s.hashMap = r.LowerCaseHeaders, r.HashMap
	s.records[expr.RecordInput], s.inputAs = r.Input, r.InputAs
	s.records[expr.RecordLeft], s.records[expr.RecordRight] = r.Left, r.Right
	s.records[expr.RecordBranch], s.records[expr.RecordState] = r.Branch, r.State
	s.records[expr.RecordMetadata], s.records[expr.RecordModel], s.UDFs = r.Metadata, r.Model, r.UDFs
	return s
}

var qualified = map[ast.Scope]expr.RecordID{
	ast.ScopeInput: expr.RecordInput, ast.ScopeOutput: expr.RecordOutput, ast.ScopeBranch: expr.RecordBranch, ast.ScopeMetadata: expr.RecordMetadata,
	ast.ScopeError: expr.RecordError, ast.ScopePartialOutput: expr.RecordPartialOutput,
	ast.ScopeLeft: expr.RecordLeft, ast.ScopeRight: expr.RecordRight, ast.ScopeRelayState: expr.RecordState,
}

// record returns the record behind a qualifier, and whether it is available.
func (s *scope) record(name ast.Scope) (expr.RecordID, bool) {
	if s.inputAs != "" && (name == s.inputAs || name == ast.ScopeInput) {
		return expr.RecordInput, name == s.inputAs
	}
	record, known := qualified[name]
	return record, known && s.records[record] != nil
}

// Resolve implements expr.Scope.
func (s *scope) Resolve(p *ast.Path) (expr.Ref, *fault.Diagnostic) {
	ref, refusal := s.resolve(p)
	ref.Midnight = s.midnight && ref.Type.Has(types.Date, types.WideDatetime)
	return ref, refusal
}

func (s *scope) resolve(p *ast.Path) (expr.Ref, *fault.Diagnostic) {
	switch p.Scope {
	case ast.ScopeBare:
		return s.read(p, s.bare)
	case ast.ScopeMessage:
		return s.read(p, s.message)
	case ast.ScopeRelayState:
		return s.relayState(p)
	}
	record, known := s.record(p.Scope)
	if !known {
		return s.unavailable(p)
	}
	i, ok := s.records[record].Index(p.Field.Name)
	if !ok {
		return s.unknown(p, s.records[record])
	}
	if s.target != nil && record == s.targetRecord && !s.set[i] {
		return s.unreadable(p, "`output."+string(p.Field.Name)+"` is not set yet at this point",
			"assignments run in order: set it first, or read input."+string(p.Field.Name))
	}
	if record == expr.RecordMetadata && s.metadataRead != nil {
		s.metadataRead[i] = true
	}
	return refer(record, s.records[record], i), nil
}

// HashMap implements expr.HashMapScope.
func (s *scope) HashMap(name ident.Name) (*expr.HashMap, string) {
	if s.hashMap == nil || s.records[expr.RecordError] != nil {
		return nil, "LOOKUP_HASH_MAP cannot be called here"
	}
	return s.hashMap(name), "HASH MAP " + string(name) + " is not valid"
}

// Headers implements expr.HeaderScope.
func (s *scope) Headers() (expr.Ref, string) {
	metadata := s.records[expr.RecordMetadata]
	if metadata == nil {
		return expr.Ref{}, "only an ingestor has headers"
	}
	if s.finished != nil {
		return expr.Ref{}, "a branch key cannot read headers; set an output field first"
	}
	i, ok := metadata.Index(ident.Name(descriptor.Headers.Name))
	if !ok || metadata.Field(i).Type.Scalar != types.Bytes {
		return expr.Ref{}, "this source has no headers"
	}
	if s.metadataRead != nil {
		s.metadataRead[i] = true
	}
	return refer(expr.RecordMetadata, metadata, i), ""
}

// LowerCaseHeaders implements expr.LowerCaseHeaderScope.
func (s *scope) LowerCaseHeaders() bool { return s.lowerCaseHeaders }

func (s *scope) read(p *ast.Path, how reading) (expr.Ref, *fault.Diagnostic) {
	switch how {
	case readNone:
		return s.unavailable(p)
	case readInput:
		if s.records[expr.RecordInput] == nil {
			return s.unavailable(p)
		}
		return s.field(p, expr.RecordInput, s.records[expr.RecordInput])
	case readTarget:
		if _, set := s.target.Index(p.Field.Name); !set && s.records[expr.RecordModel] != nil {
			return s.field(p, expr.RecordModel, s.records[expr.RecordModel])
		}
		return s.field(p, s.targetRecord, s.target)
	case readOutput:
		return s.field(p, expr.RecordOutput, s.finished)
	case readTargetThenOutput:
		if i, ok := s.target.Index(p.Field.Name); ok && s.set[i] {
			return refer(s.targetRecord, s.target, i), nil
		}
		return s.field(p, expr.RecordOutput, s.finished)
	default:
		return s.live(p)
	}
}

// live resolves a bare field: the output's once it is set, else the input's, unless the target declares it with another shape.
func (s *scope) live(p *ast.Path) (expr.Ref, *fault.Diagnostic) {
	name := p.Field.Name
	input := s.records[expr.RecordInput]
	t, inTarget := s.target.Index(name)
	if inTarget && s.set[t] {
		return refer(s.targetRecord, s.target, t), nil
	}
	if model := s.records[expr.RecordModel]; model != nil {
		return s.field(p, expr.RecordModel, model)
	}
	i, inInput := 0, false
	if input != nil {
		i, inInput = input.Index(name)
	}
	switch {
	case inInput && !inTarget:
		return refer(expr.RecordInput, input, i), nil
	case inInput && copyable(input.Field(i), s.target.Field(t)):
		return refer(expr.RecordInput, input, i), nil
	case inInput:
		return s.unreadable(p, "`"+string(name)+"` is not set yet, and the input field of that name is "+shape(input.Field(i))+", not "+shape(s.target.Field(t)),
			"read input."+string(name)+", or set it first")
	case inTarget:
		return s.unreadable(p, "`"+string(name)+"` is not set yet at this point", "assignments run in order: set it first")
	case input != nil:
		return s.unknown(p, input)
	default:
		return s.unknown(p, s.target)
	}
}

func (s *scope) field(p *ast.Path, record expr.RecordID, schema *types.Schema) (expr.Ref, *fault.Diagnostic) {
	i, ok := schema.Index(p.Field.Name)
	if !ok {
		return s.unknown(p, schema)
	}
	return refer(record, schema, i), nil
}

func refer(record expr.RecordID, schema *types.Schema, i int) expr.Ref {
	f := schema.Field(i)
	return expr.Ref{Record: record, Column: i, Field: f.Name, Type: f.Type, Optional: f.Optional, Sensitive: f.Sensitive}
}

// shape is a field's type and nullability as a schema writes them.
func shape(f types.Field) string {
	if f.Optional {
		return f.Type.String() + " OPTIONAL"
	}
	return f.Type.String()
}

func (s *scope) unavailable(p *ast.Path) (expr.Ref, *fault.Diagnostic) {
	message := "`" + string(p.Scope) + "` is not available in this clause of " + article(s.place)
	if p.Scope == ast.ScopeBare {
		message = "a field without a scope is not available in this clause of " + article(s.place)
	}
	hint := "available here: " + s.readable()
	if s.generated && p.Scope == ast.ScopeInput {
		hint += "; a route reads the guest's output, and only ON MESSAGE ERROR SEND TO reads input." + string(p.Field.Name)
	}
	d := fault.At(fault.StageResolve, fault.ExprScope, p.Where(), message, hint)
	return expr.Ref{}, &d
}

func article(place string) string {
	if strings.IndexByte("aeiou", (place + " ")[0]) >= 0 {
		return "an " + place
	}
	return "a " + place
}

// readable lists the scopes that the clause can read.
func (s *scope) readable() string {
	var names []string
	if s.bare != readNone {
		names = append(names, "bare fields")
	}
	for _, name := range ast.Scopes() {
		if _, ok := s.record(name); ok || name == ast.ScopeMessage && s.message != readNone {
			names = append(names, string(name))
		}
	}
	return strings.Join(names, ", ")
}

func (s *scope) unknown(p *ast.Path, schema *types.Schema) (expr.Ref, *fault.Diagnostic) {
	what := "schema `" + string(schema.Name()) + "`"
	if p.Scope != ast.ScopeBare {
		what = "`" + string(p.Scope) + "` (" + what + ")"
	}
	hint := expr.FieldHint(p.Field.Name, schema)
	if branch := s.records[expr.RecordBranch]; branch != nil && p.Scope == ast.ScopeBare {
		if _, ok := branch.Index(p.Field.Name); ok {
			hint = "a field of the branch key is written branch." + string(p.Field.Name)
		}
	}
	if input := s.records[expr.RecordInput]; input != nil && input != schema {
		if _, ok := input.Index(p.Field.Name); ok && (p.Scope == ast.ScopeBare || p.Scope == ast.ScopeOutput) {
			hint = "the input has it: input." + string(p.Field.Name)
		}
	}
	if p.Scope == ast.ScopeError && p.Field.Name == "payload" {
		hint = "only an ingestor has error.payload; here, copy the fields of input"
	}
	d := fault.At(fault.StageResolve, fault.ExprField, p.Field.Span, what+" has no field `"+string(p.Field.Name)+"`", hint)
	return expr.Ref{}, &d
}

func (s *scope) unreadable(p *ast.Path, message, hint string) (expr.Ref, *fault.Diagnostic) {
	d := fault.At(fault.StageResolve, fault.ExprUnreadable, p.Where(), message, hint)
	return expr.Ref{}, &d
}
