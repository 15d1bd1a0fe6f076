// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"math"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// schema checks an internal schema.
func (b *builder) schema(r *report, e *entry) {
	def := e.def.(*ast.CreateSchema)
	if len(def.Fields) == 0 && ast.NamespaceOf(def) == "" {
		r.check(fault.ModelEmpty, r.name(), "a schema needs at least one field")
	}
	fields := make([]types.Field, 0, len(def.Fields))
	seen := make(map[ident.Name]bool, len(def.Fields))
	external := make(map[string]bool, len(def.Fields))
	storageNames := storageInfoOf(def).Fields
	for _, f := range def.Fields {
		name := cmp.Or(f.ExternalName, string(f.Name.Name))
		if seen[f.Name.Name] {
			r.check(fault.ModelDuplicate, f.Name.Span, "field "+string(f.Name.Name)+" is declared twice")
		} else if external[name] {
			r.check(fault.ModelDuplicate, f.Name.Span, "two fields are named "+strconv.Quote(name))
		}
		seen[f.Name.Name], external[name] = true, true
		checkBounds(r, f.Type, f)
		fields = append(fields, types.Field{
			Name: f.Name.Name, Type: f.Type, Optional: f.Optional, Sensitive: f.Sensitive,
			StorageName: storageNames[f.Name.Name], ExternalName: f.ExternalName,
		})
	}
	if !r.failed {
		b.g.Schemas = append(b.g.Schemas, types.NewSchema(e.ref.Name, fields))
	}
}

func checkBounds(r *report, t types.Type, f ast.FieldDecl) {
	if t.Scalar == types.Array && len(t.Dims) == 0 {
		r.check(fault.ModelBound, f.TypeSpan, "the ARRAY of field "+string(f.Name.Name)+" needs at least one axis")
	}
	for _, d := range t.Dims {
		if d == 0 || d > math.MaxInt32 {
			r.check(fault.ModelBound, f.TypeSpan, "an array axis of field "+string(f.Name.Name)+" is "+strconv.FormatUint(uint64(d), 10))
		}
	}
	if t.Elem != nil {
		checkBounds(r, *t.Elem, f)
	}
}
