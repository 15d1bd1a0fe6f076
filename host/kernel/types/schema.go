// SPDX-License-Identifier: Apache-2.0

package types

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Field is one field of a schema. Nullability is part of the exact type.
type Field struct {
	Name      ident.Name
	Type      Type
	Optional  bool
	Sensitive bool
	// StorageName stands for the field in stored state, and survives a rename. It is empty if it equals Name.
	StorageName ident.Name
	// ExternalName is the exact name of the field in payloads and tables, such as "Unit Price". It is empty
	// if the field has no NAMED clause, and is no part of a fingerprint.
	ExternalName string
}

// External returns ExternalName, or Name if there is none.
func (f Field) External() string { return cmp.Or(f.ExternalName, string(f.Name)) }

// StoredAs returns the storage name.
func (f Field) StoredAs() ident.Name { return cmp.Or(f.StorageName, f.Name) }

// SameShape reports whether two fields agree in type and nullability, as INHERIT and `message.f`
// require.
func (f Field) SameShape(o Field) bool { return f.Optional == o.Optional && f.Type.Equal(o.Type) }

// shape returns what follows the field's name in a schema, except for SENSITIVE.
func (f Field) shape() string {
	if f.Optional {
		return " " + f.Type.String() + " OPTIONAL"
	}
	return " " + f.Type.String()
}

// Fingerprint identifies the layout of a schema: names, types and nullability in order.
type Fingerprint [32]byte

// String is the lower-case hexadecimal form.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

// Schema is an immutable list of fields with a name. Two schemas of equal fields and different names are different schemas.
type Schema struct {
	name        ident.Name
	fields      []Field
	byName      map[ident.Name]int
	arrow       *arrow.Schema
	fingerprint Fingerprint
	stored      Fingerprint
}

// NewSchema builds a schema. The caller has checked that names are unique; the slice is copied.
func NewSchema(name ident.Name, fields []Field) *Schema {
	s := &Schema{name: name, fields: append([]Field(nil), fields...), byName: make(map[ident.Name]int, len(fields))}
	columns := make([]arrow.Field, len(fields))
	var layout, stored strings.Builder
	for i, f := range s.fields {
		s.byName[f.Name] = i
		columns[i] = arrow.Field{Name: string(f.Name), Type: f.Type.Arrow(), Nullable: f.Optional}
		form := f.shape()
		layout.WriteString(string(f.Name) + form + "\n")
		stored.WriteString(string(f.StoredAs()) + form + "\n")
	}
	s.arrow = arrow.NewSchema(columns, nil)
	s.fingerprint = sha256.Sum256([]byte(layout.String()))
	s.stored = sha256.Sum256([]byte(stored.String()))
	return s
}

// Name is the schema's name.
func (s *Schema) Name() ident.Name { return s.name }

// Len is the number of fields.
func (s *Schema) Len() int { return len(s.fields) }

// Field gives the i-th field.
func (s *Schema) Field(i int) Field { return s.fields[i] }

// Fields is the list of fields; it must not be changed.
func (s *Schema) Fields() []Field { return s.fields }

// Index finds a field by name.
func (s *Schema) Index(name ident.Name) (int, bool) {
	i, ok := s.byName[name]
	return i, ok
}

// Replace applies Type.Replace to each field. It returns s itself if no field changes.
func (s *Schema) Replace(from, to Scalar) *Schema {
	if !slices.ContainsFunc(s.fields, func(f Field) bool { return f.Type.Has(from) }) {
		return s
	}
	fields := slices.Clone(s.fields)
	for i, f := range fields {
		fields[i].Type = f.Type.Replace(from, to)
	}
	return NewSchema(s.name, fields)
}

// Narrowed applies Type.Narrowed to the fields. It returns s itself if that changes none.
func (s *Schema) Narrowed() *Schema { return s.Replace(WideDatetime, Datetime) }

// WithDatetimes applies Type.WithDatetimes to the fields. It returns s itself if that changes none.
func (s *Schema) WithDatetimes() *Schema { return s.Narrowed().Replace(Date, Datetime) }

// Arrow is the Arrow schema of a record batch of this schema. It is shared and must not be changed.
func (s *Schema) Arrow() *arrow.Schema { return s.arrow }

// Fingerprint identifies the layout.
func (s *Schema) Fingerprint() Fingerprint { return s.fingerprint }

// StoredFingerprint is Fingerprint with the storage names of the fields. Keyed state is stored under it.
func (s *Schema) StoredFingerprint() Fingerprint { return s.stored }

// HasRenamedFields reports whether the storage name of any field differs from its name.
func (s *Schema) HasRenamedFields() bool { return s.stored != s.fingerprint }
