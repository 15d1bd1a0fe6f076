// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// dialect is the ast.Layout.Dialect of this compiler. Dialect 1 introduced DATE, TIME and INTERVAL fields.
const dialect = 1

// storedLogicals has the spellings in ast.Layout.Logical, which must not change.
var storedLogicals = map[Logical]string{
	LocalTime: "local", Instant: "instant", JSON: "json", UUID: "uuid", JSONB: "jsonb", PaddedNumeric: "padded",
	Char: "bpchar",
}

// NewLayout returns the layout of a relay with the given fields, and without event time.
func NewLayout(fields []Field) *ast.Layout {
	layout := &ast.Layout{Dialect: dialect, Logical: map[string]string{}, Times: map[ident.Name]ast.EventTime{}}
	for _, f := range fields {
		recordLogical(layout, string(f.Name), f.Type)
	}
	return layout
}

func recordLogical(layout *ast.Layout, key string, t Type) {
	if name, ok := storedLogicals[t.Logical]; ok {
		layout.Logical[key] = name
	}
	if t.Bounds == Vector {
		layout.Logical[key] = string(t.Refinement())
	}
	for i, member := range t.memberTypes {
		recordLogical(layout, key+"."+strconv.Itoa(i), member)
	}
}

// TypeIn returns the type of a field with the logical types that a layout records for it.
func TypeIn(layout *ast.Layout, f Field) Type { return restoreLogical(layout, string(f.Name), f.Type) }

func restoreLogical(layout *ast.Layout, key string, t Type) Type {
	if len(layout.Logical) == 0 {
		return t
	}
	for logical, name := range storedLogicals {
		if layout.Logical[key] == name {
			t.Logical = logical
		}
	}
	switch sqlapi.Refinement(layout.Logical[key]) {
	case sqlapi.OIDVector:
		t.Logical, t.Bounds = OID, Vector
	case sqlapi.Int2Vector:
		t.Bounds = Vector
	}
	innermost := t.Type
	for innermost.Elem != nil {
		innermost = *innermost.Elem
	}
	t.memberTypes = nil
	for i, member := range innermost.Members {
		t.memberTypes = append(t.memberTypes, restoreLogical(layout, key+"."+strconv.Itoa(i), Type{Type: member.Type}))
	}
	return t
}
