// SPDX-License-Identifier: Apache-2.0

package print

import (
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

func (p *printer) createType(s *ast.CreateType) {
	values := make([]string, len(s.Values))
	for i, value := range s.Values {
		values[i] = labelText(value)
	}
	p.line(0, "CREATE TYPE "+name(s.Name)+LabelsClause(s.Labels)+" AS ENUM ("+strings.Join(values, ", ")+")")
}

func addedValue(v ast.AddedValue) string {
	words := labelText(v.Value)
	if v.IfNotExists {
		words = "IF NOT EXISTS " + words
	}
	switch {
	case v.Neighbor == nil:
		return words
	case v.Before:
		return words + " BEFORE " + labelText(*v.Neighbor)
	}
	return words + " AFTER " + labelText(*v.Neighbor)
}

func (p *printer) createRoutine(s *ast.CreateRoutine) {
	head, options := "CREATE FUNCTION ", "LANGUAGE sql "+s.Volatility
	if s.OrReplace {
		head = "CREATE OR REPLACE FUNCTION "
	}
	if s.Strict {
		options += " STRICT"
	}
	p.line(0, head+name(s.Name)+LabelsClause(s.Labels)+" "+s.Signature.Text+" RETURNS "+s.Result.TypeText)
	p.line(2, options)
	p.line(2, "RETURN "+s.BodyText)
}
