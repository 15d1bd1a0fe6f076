// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A Field is a field of a relay.
type Field struct {
	Name ident.Name
	// External is its name in SQL and in output, or empty if that is Name.
	External string
	Type     Type
	// Value is what is written to the field. It is nil where the field is only described.
	Value *Expr
}

// SQLName returns the name by which a query reads the field.
func (f Field) SQLName() string { return cmp.Or(f.External, string(f.Name)) }

// FieldsOf returns the fields of a schema.
func FieldsOf(schema []ast.FieldDecl) []Field {
	return mapAll(schema, func(f ast.FieldDecl) Field {
		t := Type{Type: f.Type, Optional: f.Optional, Sensitive: f.Sensitive}
		return Field{Name: f.Name.Name, External: f.ExternalName, Type: t}
	})
}

// FieldName returns the NSPL name that is closest to that of a column.
func FieldName(name string) ident.Name {
	word := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(name))
	if word == "" || word[0] <= '9' {
		word = "_" + word
	}
	return ident.Name(word[:min(len(word), 200)])
}

// PublicFields returns the fields for the columns of a table or view. It rejects a repeated name.
func (c *Context) PublicFields(outputs []Output) []Field {
	names := map[string]bool{}
	for _, output := range outputs {
		if names[output.Name] {
			c.FailNameAt(output.Span, fault.DuplicateColumn, "there are two columns named `"+output.Name+"`",
				"rename one with AS, or leave it out")
		}
		names[output.Name] = true
	}

	// A column whose name is valid in NSPL keeps it. The others get a number where they would collide.
	taken := map[ident.Name]bool{}
	fields := make([]Field, len(outputs))
	for i, output := range outputs {
		name := FieldName(output.Name)
		for n := i + 1; taken[name] || string(name) != output.Name && names[string(name)]; n++ {
			name = FieldName(output.Name) + ident.Name("_"+strconv.Itoa(n))
		}
		taken[name] = true
		fields[i] = Field{Name: name, Type: output.Column.Type, Value: Read(output.Column)}
		if string(name) != output.Name {
			fields[i].External = output.Name
		}
	}
	return fields
}
