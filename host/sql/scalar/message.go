// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

const (
	castHint  = "convert a value with CAST(x AS type)"
	epochHint = "use epoch(t), epoch_ms(t), to_timestamp(seconds) or epoch_ms(milliseconds)"
)

// sqlTerms has SQL's words for the types that NSPL names differently.
var sqlTerms = map[string]string{
	"I8": "TINYINT", "I16": "SMALLINT", "I32": "INTEGER", "I64": "BIGINT",
	"U8": "UTINYINT", "U16": "USMALLINT", "U32": "UINTEGER", "U64": "UBIGINT",
	"F32": "REAL", "F64": "DOUBLE", "BOOL": "BOOLEAN", "STRING": "VARCHAR", "BYTES": "BLOB", "DATETIME": "TIMESTAMP",
	"WIDE_DATETIME": "TIMESTAMP", "VEC": "LIST", "an ARRAY or VEC": "a list",
}

var nsplTerm = regexp.MustCompile(`an ARRAY or VEC|\w+`)

// InSQLTerms replaces NSPL's names of types in a message.
func InSQLTerms(message string) string {
	return nsplTerm.ReplaceAllStringFunc(message, func(word string) string { return cmp.Or(sqlTerms[word], word) })
}

// TypeName returns a type as SQL spells it.
func TypeName(t plan.Type) string {
	switch {
	case t.IsList():
		return TypeName(t.Element()) + "[]"
	case t.Scalar == types.Map:
		return "MAP(VARCHAR, " + TypeName(t.Element()) + ")"
	case t.Scalar == types.Struct:
		var members []string
		for i, m := range t.Members {
			members = append(members, strings.TrimSuffix(m.String(), m.Type.String())+TypeName(t.Member(i)))
		}
		return "STRUCT(" + strings.Join(members, ", ") + ")"
	case t.Scalar == types.Decimal:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Precision, t.Scale)
	case isNullType(t):
		return "NULL"
	case t.Logical == plan.JSON:
		return "JSON"
	case t.Logical == plan.UUID:
		return "UUID"
	}
	return cmp.Or(sqlTerms[t.Scalar.String()], t.Scalar.String())
}

// conversionHint returns the remedy for a mismatch of two types.
func conversionHint(x, y plan.Type) string {
	if x.Scalar.Timestamp() && isNumberType(y) || isNumberType(x) && y.Scalar.Timestamp() {
		return epochHint
	}
	return castHint
}

// suggestion returns the hint for a misspelled word, or "" if no candidate is close to it.
func suggestion(word string, candidates []string) string {
	if near := expr.Suggest(word, candidates); near != "" {
		return "did you mean `" + near + "`?"
	}
	return ""
}

// Alternatives returns the hint for a name that is not among names. plural says what those are.
func Alternatives(plural, name string, names []string) string {
	const shown = 12
	switch hint := suggestion(name, names); {
	case hint != "":
		return hint
	case len(names) == 0:
		return "there are no " + plural + " here"
	case len(names) > shown:
		return "the " + plural + " include " + strings.Join(names[:shown], ", ")
	}
	return "the " + plural + " are " + strings.Join(names, ", ")
}
