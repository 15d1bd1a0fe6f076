// SPDX-License-Identifier: Apache-2.0

package print

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// clauseList prints a clause that has a list, unless the list is empty.
func (p *printer) clauseList(words string, items []string) {
	if len(items) > 0 {
		p.list(2, strings.TrimSpace(words), items)
	}
}

func computeCalls(list ast.Calls) []string {
	items := exprs(list)
	for i, x := range list {
		if call, ok := x.(*ast.Call); ok && call.Name.Name == ast.DistinctFunction && len(call.Args) == 1 {
			items[i] = ast.DistinctFunction + "(" + Expr(call.Args[0]) + ")"
		}
	}
	return items
}

func rankerOrder(list []ast.OrderKey) []string {
	items := make([]string, len(list))
	for i, key := range list {
		items[i] = Expr(key.Field)
		if key.Descending {
			items[i] += " DESC"
		}
		if key.NullsFirst {
			items[i] += " NULLS FIRST"
		}
	}
	return items
}

func joinTimes(t *ast.JoinTimes) string {
	sides := field(t.Left.Field.Name) + ", " + field(t.Right.Field.Name)
	if !t.AsOf {
		return fmt.Sprintf("%s FROM %d TO %d", sides, t.Low, t.High)
	}
	clause := sides + " ASOF"
	if t.Strict {
		clause += " STRICT"
	}
	if t.Forward {
		clause += " FORWARD"
	}
	return clause
}
