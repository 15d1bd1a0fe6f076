// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// newTypeIn names a field type in a CREATE SCHEMA or ALTER SCHEMA that version 0.2 cannot parse, or
// returns "".
func newTypeIn(stmt ast.Statement) string {
	var declared []types.Type
	switch s := stmt.(type) {
	case *ast.CreateSchema:
		for _, f := range s.Fields {
			declared = append(declared, f.Type)
		}
	case *ast.Alter:
		for _, op := range s.Ops {
			switch v := op.Value.(type) {
			case ast.FieldDecl:
				declared = append(declared, v.Type)
			case types.Type:
				declared = append(declared, v)
			}
		}
	}
	for _, t := range declared {
		if t.IsList() || t.Scalar == types.Bytes {
			return "the type " + t.Scalar.String()
		}
	}
	return ""
}

// checkArrayBytes rejects a schema, named at span, whose rows are too large to hold in memory.
func checkArrayBytes(r *report, schema *types.Schema, span fault.Span) {
	if schema.ArrayBytes() > types.MaxArrayBytes {
		r.at(fault.StageCheck, fault.ModelBound, span,
			"the ARRAY fields of SCHEMA "+string(schema.Name())+" take more than 16 MiB in every row, even when null",
			"shorten them, or use VEC, which takes memory only for the elements that it has")
	}
}
