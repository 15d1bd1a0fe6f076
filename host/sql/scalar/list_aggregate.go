// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// listAggregates maps the aggregates that have a function with the prefix list_ to the result of their example.
var listAggregates = map[string]string{
	"any_value": "2", "approx_count_distinct": "3", "avg": "3.5", "bit_and": "2", "bit_or": "7", "bit_xor": "4",
	"bool_and": "false", "bool_or": "true", "count": "4", "entropy": "1.5", "first": "2", "histogram": "3",
	"kurtosis": "3.13", "kurtosis_pop": "-0.78", "last": "7", "mad": "0.5", "max": "7", "median": "2.5", "min": "2",
	"mode": "2", "product": "84", "sem": "1.03", "skewness": "1.78", "stddev_pop": "2.06", "stddev_samp": "2.38",
	"string_agg": "'2,2,3,7'", "sum": "14", "var_pop": "4.25", "var_samp": "5.67",
}

func init() {
	rows := []function{
		{"list_aggregate|list_aggr|array_aggregate|array_aggr|aggregate(list LIST, name VARCHAR, [constant ANY]...)",
			func(b *Builder, args []*plan.Expr) *plan.Expr {
				return b.listAggregate(strings.ToLower(b.literalText(args[1])), args[0], args[2:])
			},
			"The named aggregate of the elements.", "list_aggregate([4, 5], 'string_agg', '-') = '4-5'"},
	}
	for _, name := range slices.Sorted(maps.Keys(listAggregates)) {
		example := "list_" + name + "([2, 2, 3, 7])"
		result := listAggregates[name]
		_, decimals, _ := strings.Cut(result, ".")
		switch {
		case strings.HasPrefix(name, "bool_"):
			example = "list_" + name + "([true, false])"
		case name == "histogram":
			example = "cardinality(" + example + ")"
		case len(decimals) == 2:
			example = "round(" + example + ", 2)"
		}
		rows = append(rows, function{
			"list_" + name + "(list LIST)",
			func(b *Builder, args []*plan.Expr) *plan.Expr { return b.listAggregate(name, args[0], nil) },
			"The aggregate `" + name + "` of the elements.", example + " = " + result,
		})
	}
	register("Aggregates of a list", rows)
}

// listAggregate binds an aggregate as if the elements were the rows of a column. Each expression that
// the aggregate computes from that column then becomes a lambda.
func (b *Builder) listAggregate(name string, list *plan.Expr, constants []*plan.Expr) *plan.Expr {
	if !IsAggregate(name) {
		b.FailName(fault.UnknownFunction, "there is no aggregate `"+name+"`", Alternatives("aggregates", name, AggregateNames()))
	}
	counts := b.counts
	defer func() { b.counts = counts }() // Aggregate takes the columns that list_count reads for counts

	return b.let(b.asList(list), func(list *plan.Expr) *plan.Expr {
		element := &plan.Column{Type: list.Type.Element().OrNull()}
		written := plan.Call{Function: name, Args: append([]*plan.Expr{plan.Read(element)}, constants...)}
		return b.Aggregate(written, func(c *plan.Call) *plan.Expr { return b.aggregateElements(list, element, c) })
	})
}

// aggregateElements computes a call for a list, whose elements the call reads as a column.
func (b *Builder) aggregateElements(list *plan.Expr, element *plan.Column, c *plan.Call) *plan.Expr {
	if len(c.Args) != 1 {
		b.Fail(fault.SQLUnsupported, strings.ToUpper(c.Function)+" of a list is not supported",
			"aggregate the rows of UNNEST(list)")
	}
	asLambda := func(body *plan.Expr) *plan.Expr {
		return b.unaryLambda(element.Type, func(x *plan.Expr) *plan.Expr {
			// The lambdas inside body were numbered without x, and must not hide it.
			return renumbered(body, x.Int).Substitute(map[*plan.Column]*plan.Expr{element: x})
		})
	}
	if c.Filter != nil {
		list = listFilter(b, []*plan.Expr{list, asLambda(c.Filter)})
	}
	value := c.Args[0]
	if len(c.Order) > 0 {
		value = makeTuple(b, []*plan.Expr{value, c.Order[0].Value})
	}
	args := []*plan.Expr{listTransform(b, []*plan.Expr{list, asLambda(value)}), plan.String(c.Function)}
	call, _ := AggregateCall(c)
	for _, parameter := range call.Parameters {
		args = append(args, plan.String(parameter))
	}
	return refined(b.Call("sql_list_aggregate", args...), c.Result.Type)
}

// renumbered increments the numbers of the parameters from first on.
func renumbered(x *plan.Expr, first int64) *plan.Expr {
	return x.Replace(func(part *plan.Expr) *plan.Expr {
		if part.Op != plan.OpParameter || part.Int < first {
			return nil
		}
		return part.With(func(e *plan.Expr) { e.Int++ })
	})
}
