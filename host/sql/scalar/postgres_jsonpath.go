// SPDX-License-Identifier: Apache-2.0

package scalar

import "github.com/nervix-go/nervix/host/sql/plan"

// There is no type jsonpath, so a path is a text.
func init() {
	const parameters = "(jsonb, text, jsonb={}, bool=f)"
	registerPostgres([]pgFunction{
		{"@?(jsonb, text) bool", pgKernel("path_exists", "{}", "true")},
		{"@@(jsonb, text) bool", pgKernel("path_match", "{}", "true")},
		{"@@(text, text)", nil}, // this is text search
		{"jsonb_path_exists" + parameters + " bool", pgKernel("path_exists")},
		{"jsonb_path_match" + parameters + " bool", pgKernel("path_match")},
		{"jsonb_path_query" + parameters + " jsonb[]", pgKernel("path_query")},
		{"jsonb_path_query_array" + parameters + " jsonb", pgKernel("path_query_array")},
		{"jsonb_path_query_first" + parameters + " jsonb", pgFirstOfPath},
	})
}

func pgFirstOfPath(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.index(pgKernel("path_query")(b, args), plan.Integer(1))
}
