// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	// maxCheapCount is the greatest constant length of a text or list that counts as cheap to make.
	maxCheapCount = 1024
	// maxCheapFactor is the greatest result of lengthFactor that does. It is small, because the factors of stacked
	// views multiply.
	maxCheapFactor = 4
)

// IsCostly reports whether the built-in functions of e, which may be nil, can take much longer than reading
// the row: they compare all pairs of characters or elements, search with a regular expression, or make a
// value that can be much longer than the row.
func IsCostly(e ast.Expr) bool {
	return lengthFactor(e) > maxCheapFactor || containsCall(e, func(call *ast.Call) bool {
		switch call.Name.Name {
		case "sql_levenshtein", "sql_damerau_levenshtein", "sql_jaro_similarity", "sql_jaro_winkler_similarity",
			"sql_time_range":
			return true
		case "lpad", "rpad", "sql_list_resize":
			return len(call.Args) > 1 && mayBeLarge(call.Args[1])
		case "sql_range":
			return len(call.Args) > 1 && slices.ContainsFunc(call.Args[:2], mayBeLarge)
		case "sql_lambda":
			return containsCall(call, readsListField)
		case "sql_regexp_escape":
			return false
		}
		return strings.Contains(string(call.Name.Name), "regexp_")
	})
}

// lengthFactor bounds the length of the longest value in e, which may be nil, as a multiple of that of a field.
// A constant of maxCheapCount bytes counts as maxCheapFactor.
func lengthFactor(e ast.Expr) (factor float64) {
	switch e := e.(type) {
	case *ast.Path:
		return 1
	case *ast.Literal:
		return float64(max(len(e.Text), 1)) * maxCheapFactor / maxCheapCount
	}
	ast.Walk(e, func(part ast.Expr) bool {
		if part != e {
			factor = max(factor, lengthFactor(part))
		}
		return part == e
	})
	if call, ok := e.(*ast.Call); ok {
		factor *= callFactor(call)
	}
	return factor
}

// callFactor bounds by how much a call multiplies the length of its first argument.
func callFactor(call *ast.Call) float64 {
	switch call.Name.Name {
	case "repeat", "sql_repeat_blob", "sql_list_repeat":
		if count := literalArgument(call, 1); count != nil {
			return float64(max(count.Int, 1))
		}
	case "replace", "sql_replace":
		shortestMatch := 1
		if from := literalArgument(call, 1); from != nil {
			shortestMatch = max(len(from.Text), 1)
		}
		if to := literalArgument(call, 2); to != nil {
			return max(float64(len(to.Text))/float64(shortestMatch), 1)
		}
	default:
		return 1
	}
	return math.Inf(1)
}

// literalArgument returns an argument of a call, or nil if that is no literal.
func literalArgument(call *ast.Call, i int) (literal *ast.Literal) {
	if i < len(call.Args) {
		literal, _ = call.Args[i].(*ast.Literal)
	}
	return literal
}

func containsCall(e ast.Expr, match func(*ast.Call) bool) (found bool) {
	ast.Walk(e, func(part ast.Expr) bool {
		call, isCall := part.(*ast.Call)
		found = found || isCall && match(call)
		return !found
	})
	return found
}

func mayBeLarge(count ast.Expr) bool {
	literal, ok := count.(*ast.Literal)
	return !ok || literal.Int > maxCheapCount
}

// readsListField reports whether call applies a list function to a field of the row.
func readsListField(call *ast.Call) bool {
	if len(call.Args) == 0 || !strings.HasPrefix(string(call.Name.Name), "sql_list_") {
		return false
	}
	_, isField := call.Args[0].(*ast.Path)
	return isField
}
