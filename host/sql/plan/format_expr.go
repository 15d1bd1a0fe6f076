// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// signs has the infix operators.
var signs = map[Op]string{
	OpAnd: "AND", OpOr: "OR", OpEq: "=", OpNe: "<>", OpLt: "<", OpLe: "<=", OpGt: ">", OpGe: ">=",
	OpNotDistinct: "IS NOT DISTINCT FROM", OpAdd: "+", OpSub: "-", OpMul: "*", OpDiv: "/", OpMod: "%",
}

// String returns e in a notation like SQL's.
func (e *Expr) String() string { return Printer{}.Expr(e) }

// Expr returns the text of an expression.
func (p Printer) Expr(e *Expr) string {
	switch {
	case p.Written && e.SQL != "" && e.Op != OpColumn:
		aliases := appendAliases(nil, e)
		return e.SQL + when(len(aliases) > 0, " (where "+strings.Join(aliases, ", ")+")")
	case p.Exact:
		return fmt.Sprintf("(%s %d %q %s %d)", p.operation(e), e.Int, e.Text, e.Type.Type, e.Type.Logical)
	}
	return p.operation(e)
}

// maxAliases is the number of aliases that are explained for one expression.
const maxAliases = 8

// appendAliases appends a phrase such as "total is a + b" for each alias that was inlined in e. No node
// need define such a name.
func appendAliases(phrases []string, e *Expr) []string {
	for _, arg := range e.Args {
		// A name such as w.window_end has no other definition than itself.
		if arg.Alias != "" && !strings.HasSuffix("."+arg.Alias, "."+arg.SQL) {
			phrase := arg.Alias + " is " + arg.SQL
			if len(phrases) == maxAliases || slices.Contains(phrases, phrase) {
				continue
			}
			phrases = append(phrases, phrase)
		}
		phrases = appendAliases(phrases, arg)
	}
	return phrases
}

func (p Printer) operation(e *Expr) string {
	last := len(e.Args) - 1
	switch e.Op {
	case OpColumn:
		return p.name(e.Column)
	case OpNull:
		return "NULL"
	case OpLiteral:
		return literalText(e)
	case OpNot:
		return "NOT " + p.operand(e.Args[0])
	case OpNeg:
		return "-" + p.operand(e.Args[0])
	case OpIsNull:
		return p.operand(e.Args[0]) + " IS NULL"
	case OpIn:
		return p.operand(e.Args[0]) + " IN " + p.row(e.Args[1:])
	case OpCase:
		var arms strings.Builder
		for i := 0; i < last; i += 2 {
			fmt.Fprintf(&arms, " WHEN %s THEN %s", p.Expr(e.Args[i]), p.Expr(e.Args[i+1]))
		}
		return "CASE" + arms.String() + when(e.Args[last].Op != OpNull, " ELSE "+p.Expr(e.Args[last])) + " END"
	case OpCoalesce:
		return "coalesce" + p.row(e.Args)
	case OpCast, OpTryCast:
		if p.Written { // the user wrote no cast here
			return p.operand(e.Args[0])
		}
		return when(e.Op == OpTryCast, "TRY_") + "CAST(" + p.Expr(e.Args[0]) + " AS " + e.Type.Type.String() + ")"
	case OpShift:
		return p.operand(e.Args[0]) + strings.Replace(" + "+time.Duration(e.Int).String(), "+ -", "- ", 1)
	case OpNow:
		return "now()"
	case OpCall:
		return strings.TrimPrefix(e.Text, when(p.Written, "sql_")) + p.row(e.Args)
	case OpLambda:
		return "lambda " + commas(e.Args[:last], p.Expr) + ": " + p.Expr(e.Args[last])
	case OpEnum:
		return "CAST(" + p.Expr(e.Args[0]) + " AS " + e.Text + ")"
	case OpArgument:
		return "argument " + strconv.FormatInt(e.Int+1, 10)
	case OpParameter:
		return "$" + strconv.FormatInt(e.Int, 10)
	default:
		return strings.Join(mapAll(e.Args, p.operand), " "+signs[e.Op]+" ")
	}
}

// operand is Expr with parentheses around an operator.
func (p Printer) operand(e *Expr) string {
	if signs[e.Op] != "" || e.Op == OpIsNull || e.Op == OpIn || e.Op == OpNot || e.Op == OpShift {
		return "(" + p.Expr(e) + ")"
	}
	return p.Expr(e)
}

func literalText(e *Expr) string {
	switch {
	case e.Is(types.Bool):
		return strings.ToUpper(strconv.FormatBool(e.Int != 0))
	case e.IsInteger() && e.Text == "":
		return strconv.FormatInt(e.Int, 10)
	case e.Type.Scalar.Numeric() || e.Is(types.Decimal):
		return e.Text
	}
	return "'" + strings.ReplaceAll(e.Text, "'", "''") + "'"
}
