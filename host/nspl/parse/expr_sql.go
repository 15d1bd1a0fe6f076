// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// sqlTypes are the SQL type names that a cast accepts. INT and FLOAT have 64 bits, like literals and
// inferred fields, because values of different widths cannot be combined without another cast.
var sqlTypes = map[string]types.Scalar{
	"TINYINT": types.I8, "SMALLINT": types.I16, "INT": types.I64, "INTEGER": types.I64, "BIGINT": types.I64,
	"REAL": types.F32, "FLOAT": types.F64, "DOUBLE": types.F64,
	"TEXT": types.String, "VARCHAR": types.String,
	"TIMESTAMP": types.Datetime, "TIMESTAMPTZ": types.Datetime,
}

// castType reads the target type of a cast.
func (p *parser) castType() (types.Type, fault.Span) {
	if p.atCompositeType() || p.is("VEC") {
		return p.fieldType()
	}
	word, start := p.keyword(), p.tok.Span.Offset
	scalar, ok := sqlTypes[word]
	if !ok {
		return p.scalarType(), p.spanFrom(start)
	}
	p.advance()
	if word == "DOUBLE" && p.is("PRECISION") {
		p.advance()
	}
	if p.tok.Kind == lex.Sign && p.tok.Text == "(" {
		p.refuse(fault.SyntaxUnexpected, p.tok.Span, "a type has no length or precision", "write "+word+" alone")
	}
	return types.Of(scalar), p.spanFrom(start)
}

const (
	timeLiteralHint = "write the string alone, as in t > '2026-03-01', or use CAST('2026-03-01T09:00:00Z' AS DATETIME)"
	nestedKeyHint   = "fields are flat: a codec maps a nested key such as buyer.name to a field such as buyer_name"
)

// typedLiteralHints and sqlCallHints explain SQL forms that NSPL lacks. The key is the name before
// the literal, or the name of the function.
var (
	typedLiteralHints = map[string]string{
		"date": timeLiteralHint, "timestamp": timeLiteralHint,
		"interval": "there are no intervals: write date_add('hour', -1, t)",
	}
	sqlCallHints = map[string]string{
		"extract":   "write date_part('year', t)",
		"substring": "write substring(s, start, length)",
	}
)

// hintAfterOperand returns a hint for a SQL habit that follows a complete operand, or "".
func (p *parser) hintAfterOperand() string {
	at := p.tok.Span.Offset
	switch {
	case p.hides() || !p.expected.hasGroup(groupOperator):
	case p.tok.Kind == lex.String && at > 0 && p.src[at-1] == p.src[at]:
		return `a quote cannot be doubled: use the other kind, as in "it's", or $$..$$`
	case p.tok.Kind == lex.Sign && p.tok.Text == "::":
		return "write CAST(x AS type)"
	case p.tok.Kind == lex.Sign && p.tok.Text == ".":
		return nestedKeyHint
	}
	return ""
}
