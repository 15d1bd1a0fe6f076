// SPDX-License-Identifier: Apache-2.0

package print

import (
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func (p *printer) describe(s *ast.Describe) {
	line := "DESCRIBE " + s.Kind.String() + " " + name(s.Name)
	if len(s.Bindings) > 0 {
		line += " WHERE (" + bindings(s.Bindings) + ")"
	}
	if s.Version != nil {
		line += " VERSION " + strconv.FormatUint(s.Version.Value, 10)
	}
	p.line(0, line+format(s.Format))
}

func (p *printer) describeDomain(s *ast.DescribeDomain) {
	line := "DESCRIBE DOMAIN"
	if s.Name.Name == "format" { // it would be read as the clause
		line += " `format`"
	} else if s.Name.Name != "" {
		line += " " + name(s.Name)
	}
	p.line(0, line+format(s.Format))
}

func bindings(list []ast.Binding) string {
	items := make([]string, len(list))
	for i, b := range list {
		items[i] = field(b.Field.Name) + " = " + sign(b.Negative) + literal(b.Value)
	}
	return strings.Join(items, ", ")
}

func sign(negative bool) string {
	if negative {
		return "-"
	}
	return ""
}

func (p *printer) start(s *ast.Start) {
	line := "START"
	switch {
	case s.KeepState:
		line += " KEEP STATE"
	case s.AtNow:
		line += " AT NOW"
	case s.At != nil:
		line += " AT " + text(s.At.Value)
	}
	if s.Rate != nil {
		line += " TIME RATE " + s.Rate.Text
	}
	p.line(0, line)
}

func drop(s *ast.Drop) string {
	line := "DROP " + s.Kind.String()
	switch {
	case s.Database:
		line = "DROP DATABASE"
	case s.Materialized:
		line = "DROP MATERIALIZED VIEW"
	}
	var names []string
	for _, n := range s.Names() {
		names = append(names, objectName(s.Kind, n))
	}
	line += ifExists(s.IfExists) + " " + strings.Join(names, ", ")
	if s.Signature != nil {
		line += " " + s.Signature.Text
	}
	if s.Cascade {
		line += " CASCADE"
	}
	return line
}

func ifExists(set bool) string {
	if set {
		return " IF EXISTS"
	}
	return ""
}

// objectName is like name, but quotes the words that can precede or replace the name of an index or view.
func objectName(kind ident.Kind, n ast.Ident) string {
	if ast.InSchema(kind) && (n.Name == "on" || n.Name == "concurrently") {
		return "`" + string(n.Name) + "`"
	}
	return name(n)
}
