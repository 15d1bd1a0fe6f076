// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// HashMap is the plan of a HASH MAP.
type HashMap struct {
	Ref         ident.Ref
	Fingerprint Fingerprint
	Definition  *ast.CreateHashMap
	File        Module
	Codec       *Codec
	// Table is what expressions read. Its Index is the one part of a graph that is set later, when a
	// node loads the file.
	Table *expr.HashMap
}

// ValidateHashMaps makes a check call validate for each hash map that its changes affect. Without this
// option, files are not read.
func ValidateHashMaps(validate func(*HashMap) error) Option {
	return func(c *candidate) { c.validateHashMap = validate }
}

// hashMaps checks the hash maps. The readers of one that has no plan are not checked, because their
// errors would only follow from that.
func (b *builder) hashMaps() {
	b.each(ident.KindHashMap, b.hashMap)
	for _, e := range b.c.scope {
		if e.ref.Kind == ident.KindHashMap && b.g.HashMap(e.ref.Name) == nil {
			for reader := range b.c.now.Referrers(e.ref) {
				b.broken[reader] = true
			}
		}
	}
}

func (b *builder) hashMap(r *report, e *entry) {
	def := e.def.(*ast.CreateHashMap)
	plan := &HashMap{
		Ref: e.ref, Fingerprint: b.prints.of(e), Definition: def, Codec: b.g.Codec(def.Codec.Name),
		File: Module{Resource: def.Resource.Name, Version: def.Version.Number, File: def.Path.Value},
	}
	if !def.Version.Latest && def.Version.Number == 0 {
		r.check(fault.ModelRange, def.Version.Span, "versions of a resource are numbered from 1")
	}
	if problem := modulePath(def.Path.Value); problem != "" {
		r.at(fault.StageCheck, fault.ModelPath, def.Path.Span, "PATH "+problem,
			"PATH names a file inside the uploaded directory, for example 'stations.csv'")
	}
	if plan.Codec == nil {
		return
	}
	if plan.Codec.NewDecoder == nil {
		r.check(fault.ModelCodec, def.Codec.Span, "CODEC "+plan.Codec.Name()+" cannot decode: it has no ON INGESTION")
	} else if plan.Codec.Columnar {
		r.at(fault.StageCheck, fault.ModelCodec, def.Codec.Span, "a hash map cannot be loaded from PARQUET",
			"convert the file to CSV, JSON or Avro")
	}
	if plan.Table = hashMapTable(r, def, plan.Codec.Schema); r.failed {
		return
	}
	if b.c.validateHashMap != nil && slices.Contains(b.c.affected(), e.ref) {
		if err := b.c.validateHashMap(plan); err != nil {
			r.at(fault.StageCheck, cmp.Or(fault.CodeOf(err), fault.LookupFile), def.Path.Span,
				fmt.Sprintf("%s in RESOURCE %s: %v", def.Path.Value, def.Resource.Name, err), fault.Lookup(fault.LookupFile).Hint)
			return
		}
	}
	b.g.HashMaps = append(b.g.HashMaps, plan)
}

func hashMapTable(r *report, def *ast.CreateHashMap, schema *types.Schema) *expr.HashMap {
	name := "SCHEMA " + string(schema.Name())
	for _, f := range schema.Fields() {
		if f.Type.Leaf() == types.Bytes {
			r.check(fault.ModelPlacement, def.Codec.Span,
				name+" cannot be used in a hash map: field "+string(f.Name)+" holds BYTES")
		}
	}
	key, ok := schema.Index(def.Key.Name)
	if !ok {
		r.at(fault.StageResolve, fault.ExprField, def.Key.Span, name+" has no field `"+string(def.Key.Name)+"`",
			expr.FieldHint(def.Key.Name, schema))
	} else if f := schema.Field(key); f.Optional || f.Type.IsNested() {
		r.at(fault.StageCheck, fault.ModelPlacement, def.Key.Span, "the key of a hash map cannot be OPTIONAL or a list",
			"choose a field that every record has")
	}
	return &expr.HashMap{Schema: schema, Key: key}
}

// hashMapTable implements construct.Records.HashMap.
func (n *node) hashMapTable(name ident.Name) *expr.HashMap {
	if plan := n.b.g.HashMap(name); plan != nil {
		return plan.Table
	}
	return nil
}
