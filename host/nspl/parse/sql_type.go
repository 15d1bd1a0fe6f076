// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"cmp"
	"math"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// columnTypes are the names of types that SQL has besides those of casts in NSPL.
var columnTypes = map[string]types.Scalar{
	"BOOLEAN": types.Bool, "INT2": types.I16, "INT4": types.I64, "INT8": types.I64, "LONG": types.I64,
	"UTINYINT": types.U8, "USMALLINT": types.U16, "UINTEGER": types.U32, "UBIGINT": types.U64,
	"FLOAT4": types.F32, "FLOAT8": types.F64,
	"CHAR": types.String, "CHARACTER": types.String, "UUID": types.String,
	"BLOB": types.Bytes, "BYTEA": types.Bytes, "BINARY": types.Bytes, "VARBINARY": types.Bytes,
	"TIMESTAMP_LTZ": types.Datetime, "TIMESTAMP_NS": types.Datetime, "TIMESTAMP_US": types.Datetime,
	"TIMESTAMP_MS": types.Datetime, "TIMESTAMP_S": types.Datetime,
	"DATE": types.Date, "TIME": types.Time, "INTERVAL": types.Interval,
	"INT1": types.I8, "INT16": types.I16, "SHORT": types.I16, "INT32": types.I64, "INT64": types.I64, "SIGNED": types.I64,
	"OID": types.I64, "NAME": types.String, "NCHAR": types.String,
	"UINT8": types.U8, "UINT16": types.U16, "UINT32": types.U32, "UINT64": types.U64, "LOGICAL": types.Bool,
	"BPCHAR": types.String, "NVARCHAR": types.String, "GUID": types.String, "JSON": types.String, "JSONB": types.String,
}

const (
	serialRemedy      = "use BIGINT; only a column of a writable table can be SERIAL"
	wideIntegerRemedy = "use BIGINT or DECIMAL(38,0)"
	zonedTimeRemedy   = "use TIME or TIMESTAMPTZ"
)

// missingTypes has a remedy for each type of other systems that has no equivalent.
var missingTypes = map[string]string{
	"HUGEINT": wideIntegerRemedy, "UHUGEINT": wideIntegerRemedy, "INT128": wideIntegerRemedy,
	"UINT128": wideIntegerRemedy, "BIGNUM": wideIntegerRemedy, "VARINT": wideIntegerRemedy,
	"TIMETZ": zonedTimeRemedy, "TIME_NS": "use TIME",
	"BIT": "use BLOB or an integer", "BITSTRING": "use BLOB or an integer",
	"ENUM": "use VARCHAR", "GEOMETRY": "use VARCHAR or BLOB", "VARIANT": "use JSON", "UNION": "use a STRUCT",
	"SERIAL": serialRemedy, "SMALLSERIAL": serialRemedy, "BIGSERIAL": serialRemedy,
	"SERIAL2": serialRemedy, "SERIAL4": serialRemedy, "SERIAL8": serialRemedy,
	"INET": "use TEXT", "CIDR": "use TEXT", "MACADDR": "use TEXT", "XML": "use TEXT", "CITEXT": "use TEXT",
	"TSVECTOR": "use TEXT", "HSTORE": "use JSON or a MAP", "MONEY": "use NUMERIC(18,2)", "VARBIT": "use BLOB or an integer",
}

// spellingNames has the values of ast.TypeSpelling.Name.
var spellingNames = map[string]string{
	"JSONB": "JSONB", "CHAR": "CHAR", "CHARACTER": "CHAR", "NCHAR": "CHAR", "BPCHAR": "BPCHAR", "NAME": "NAME", "OID": "OID",
}

// bareNumeric is the type of a NUMERIC without digits, as in DuckDB.
var bareNumeric = types.DecimalOf(18, 3)

var offeredTypes = strings.Fields("BIGINT BLOB BOOLEAN DATE DECIMAL DOUBLE INTEGER REAL SMALLINT TIMESTAMP VARCHAR")

func sqlScalar(word string) (types.Scalar, bool) {
	if scalar := cmp.Or(columnTypes[word], sqlTypes[word]); scalar != 0 {
		return scalar, true
	}
	return types.ParseScalar(word)
}

func (p *parser) atTypeName() bool {
	_, ok := sqlScalar(p.keyword())
	return ok || p.tok.IsWord("DECIMAL", "NUMERIC") || missingTypes[p.keyword()] != ""
}

// distinctTypeName returns the element of ast.SQLExpr.TypeNames for the type at the current token.
func (p *parser) distinctTypeName() string {
	next := p.peek()
	if next.IsSign("(") {
		for range 3 { // the precision and its parentheses
			next = lex.After(p.src, next)
		}
	}
	switch {
	case p.tok.IsWord("JSON", "JSONB"):
		return "JSON"
	case p.tok.IsWord("INTEGER", "INT", "INT4", "INT32", "SIGNED"):
		return "INTEGER"
	case p.tok.IsWord("FLOAT"):
		return "FLOAT"
	case p.tok.IsWord("UUID", "GUID"):
		return "UUID"
	case p.tok.IsWord("TIMESTAMP_S", "TIMESTAMP_MS"):
		return p.keyword()
	case p.tok.IsWord("TIMESTAMP", "TIMESTAMP_US", "TIMESTAMP_NS", "DATETIME") && !next.IsWord("WITH"):
		return "TIMESTAMP"
	case p.tok.IsWord("TIMESTAMP", "TIMESTAMPTZ"):
		return "TIMESTAMPTZ"
	}
	return ""
}

// sqlType parses the type of a column or the target of a cast.
func (p *parser) sqlType() types.Type {
	p.nest()
	defer p.unnest()
	for t := p.sqlElementType(); ; {
		p.checkTypeDepth(t.Depth())
		switch {
		case p.skipWord("ARRAY"):
			t = types.ListOf(t)
		case !p.skipSign("["):
			return t
		case p.acceptSign("]"):
			t = types.ListOf(t)
		default:
			t = types.ArrayOf(t, p.axis())
			p.expectSign("]")
		}
	}
}

// normalizeTypeName removes the schema and the quotes from the type at the cursor. They do not change it.
func (p *parser) normalizeTypeName() {
	p.skipCatalogSchema()
	if p.tok.Kind == lex.Backquoted {
		p.tok.Kind = lex.Word
	}
}

func (p *parser) sqlElementType() types.Type {
	p.skipCatalogSchema()
	for _, name := range offeredTypes {
		p.expected.add(name, groupType)
	}
	p.resolveInformationSchemaType()
	if t, found := p.catalogType(); found {
		return t
	}
	if p.atEnumType() {
		return p.enumType()
	}
	p.normalizeTypeName()
	word := p.keyword()
	p.sql.spelling = ast.TypeSpelling{Name: spellingNames[word]}
	switch {
	case missingTypes[word] != "":
		p.unsupported("the type "+word, missingTypes[word])
	case p.atCompositeType(), word == "ROW":
		start, enums := p.tok.Span.Offset, p.sql.enums
		t := p.compositeType(p.sqlType)
		if p.sql.enums > enums {
			p.unsupportedAt(p.spanFrom(start), "an enum inside a struct or map", "use TEXT")
		}
		return t
	case p.skipWord("ARRAY", "VEC"):
		p.expectSign("<")
		item := p.sqlType()
		var lengths []uint32
		for word == "ARRAY" && p.skipSign(",") {
			lengths = append(lengths, p.axis())
		}
		p.expectSign(">")
		if lengths != nil {
			return types.ArrayOf(item, lengths...)
		}
		if word == "ARRAY" {
			return types.ListOf(item)
		}
		return types.VecOf(item)
	case p.skipWord("DECIMAL", "NUMERIC", "DEC"):
		if !p.tok.IsSign("(") {
			p.sql.typeNames = append(p.sql.typeNames, "NUMERIC")
			return bareNumeric
		}
		return p.sqlDecimalParameters()
	}
	scalar, ok := sqlScalar(word)
	if !ok {
		p.failUnknownType()
	}
	p.sql.typeNames = append(p.sql.typeNames, p.distinctTypeName())
	p.advance()
	if word == "FLOAT" && p.skipSign("(") {
		const realBits = 24
		if p.number().Value <= realBits {
			scalar = types.F32
		}
		p.expectSign(")")
	}
	if scalar == types.F64 {
		p.skipWord("PRECISION")
	} else if scalar == types.String && p.skipWord("VARYING") {
		p.sql.spelling.Name = ""
	}
	if !scalar.Numeric() {
		p.sql.spelling.Length, p.sql.spelling.HasLength = p.skipPrecision()
	}
	if p.sql.spelling == (ast.TypeSpelling{Name: "CHAR"}) && p.tok.Kind != lex.String { // CHAR 'abc' keeps its length
		p.sql.spelling.Length, p.sql.spelling.HasLength = 1, true
	}
	if p.sql.spelling.Name == "BPCHAR" { // it is CHAR, but has no default length
		p.sql.spelling.Name = "CHAR"
	}
	if word == "INTERVAL" && p.tok.IsWord(intervalFields...) { // in DuckDB's dialect, that word is an alias
		p.sql.spelling.Name = "INTERVAL " + p.keyword()
	}
	if word == "TIME" && p.atWords("WITH", "TIME") {
		p.unsupported("the type TIME WITH TIME ZONE", zonedTimeRemedy)
	}
	if (word == "TIMESTAMP" || word == "TIME") && p.skipWord("WITH", "WITHOUT") {
		p.skipWord("LOCAL")
		p.expect("TIME ZONE")
	}
	return types.Of(scalar)
}

// failUnknownType reports that no type is at the cursor. A name there gives the error the cause fault.UnknownType.
func (p *parser) failUnknownType() {
	isName := p.atSQLName()
	defect := p.attempt(func() { p.advising("the common types are "+strings.Join(offeredTypes, ", "), p.fail) })
	if isName {
		defect.Cause = fault.UnknownType
	}
	panic(bailout{*defect})
}

// sqlDecimalParameters is decimalParameters, and also takes the greater precisions of PostgreSQL.
func (p *parser) sqlDecimalParameters() types.Type {
	const maxWidePrecision = 1000
	precision := p.peek()
	if precision.Kind != lex.Int || precision.Value <= decimal.MaxPrecision || precision.Value > maxWidePrecision {
		p.sql.typeNames = append(p.sql.typeNames, "")
		return p.decimalParameters()
	}
	p.sql.typeNames = append(p.sql.typeNames, ast.WideNumeric)
	p.expectSign("(")
	p.advance()
	var scale ast.Uint
	if p.acceptSign(",") {
		scale = p.number()
	}
	if scale.Value > decimal.MaxPrecision {
		p.refuse(fault.SyntaxNumber, scale.Span, "the scale of a DECIMAL must be from 0 to 38", "use fewer decimal places")
	}
	p.expectSign(")")
	return types.DecimalOf(decimal.MaxPrecision, int(scale.Value))
}

// skipPrecision consumes and returns the optional number in VARCHAR(20) or TIMESTAMP(3).
func (p *parser) skipPrecision() (n int, found bool) {
	if !p.skipSign("(") {
		return 0, false
	}
	n = int(min(p.number().Value, math.MaxInt32))
	p.expectSign(")")
	return n, true
}
