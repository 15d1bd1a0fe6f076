// SPDX-License-Identifier: Apache-2.0

package print

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var serialNames = map[types.Scalar]string{types.I16: "smallserial", types.I32: "serial", types.I64: "bigserial"}

// TableElements returns ast.CreateTable.Text for the columns and constraints of a writable table.
func TableElements(t *ast.CreateTable) string {
	var elements []string
	for _, column := range t.DeclaredColumns() {
		elements = append(elements, tableColumn(column))
	}
	addConstraint := func(name, text string) {
		if name != "" {
			text = "CONSTRAINT " + SQLName(name) + " " + text
		}
		elements = append(elements, text)
	}
	if len(t.Key) > 0 && !t.HasHiddenKey() {
		addConstraint(t.KeyName, "PRIMARY KEY "+columnList(t.Key))
	}
	for _, u := range t.Uniques {
		if u.Index {
			addConstraint(u.Name, "UNIQUE INDEX "+columnList(u.Columns))
		} else {
			addConstraint(u.Name, "UNIQUE "+columnList(u.Columns))
		}
	}
	for _, check := range t.Checks {
		addConstraint(check.Name, "CHECK ("+check.Text+")")
	}
	for _, key := range t.ForeignKeys {
		addConstraint(key.Name, "FOREIGN KEY "+columnList(key.Columns)+" "+key.Text)
	}
	return "(\n  " + strings.Join(elements, ",\n  ") + "\n)"
}

func redefinition(change ast.Redefinition) string {
	var sources []string
	for _, position := range change.Kept {
		sources = append(sources, strconv.Itoa(position+1))
	}
	for _, fill := range change.Added {
		if fill.Encoded == nil {
			sources = append(sources, "NULL")
		} else {
			sources = append(sources, fmt.Sprintf("'%x' AS '%x'", fill.SQL, fill.Encoded))
		}
	}
	return change.Elements.Value + " FROM (" + strings.Join(sources, ", ") + ")"
}

func tableColumn(c ast.TableColumn) string {
	text := c.TypeText
	switch identity := c.Identity; {
	case identity == nil:
	case identity.Serial:
		text = serialNames[c.Type.Scalar]
		if *identity != (ast.Identity{Serial: true, Start: 1, Increment: 1}) {
			text += identityOptions(identity)
		}
	default:
		when := "BY DEFAULT"
		if identity.Always {
			when = "ALWAYS"
		}
		text += " GENERATED " + when + " AS IDENTITY" + identityOptions(identity)
	}
	if c.GeneratedText != "" {
		text += " GENERATED ALWAYS AS (" + c.GeneratedText + ") STORED"
	}
	if c.NotNull {
		text += " NOT NULL"
	}
	if c.Sensitive {
		text += " SENSITIVE"
	}
	if c.DefaultText != "" {
		text += " DEFAULT " + c.DefaultText
	}
	return SQLName(c.Name.Text) + " " + text
}

func identityOptions(identity *ast.Identity) string {
	options := fmt.Sprintf("START WITH %d INCREMENT BY %d", identity.Start, identity.Increment)
	if identity.Bits != 0 {
		options = "AS " + identity.TypeName() + " " + options
	}
	if identity.Name != "" {
		options = "SEQUENCE NAME " + SQLName(identity.Name) + " " + options
	}
	if identity.Max != 0 {
		options += fmt.Sprint(" MAXVALUE ", identity.Max)
	}
	if identity.Unowned {
		options += " OWNED BY NONE"
	}
	return " (" + options + ")"
}
