// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

func TestManyValuesFormShortLists(t *testing.T) {
	b := scalar.New(plan.NewContext(fault.Span{}), sqlapi.Environment{})
	for _, count := range []int64{maxListedValues + 1, 3 * maxListedValues} {
		var values []*plan.Expr
		for i := range count {
			values = append(values, plan.Integer(-i))
		}
		for _, index := range []int64{0, maxListedValues - 1, maxListedValues, count - 1} {
			e := element(plan.TypeOf(types.I64), values, plan.Integer(index))
			if got := b.Fold(e); !got.Equal(values[index]) {
				t.Errorf("value %d of %d is %.40s", index, count, got)
			}
			if e.Contains(func(part *plan.Expr) bool { return len(part.Args) > maxListedValues }) {
				t.Errorf("%d values form a long list", count)
			}
		}
	}
}

func TestManyNestedValuesAreNotOptional(t *testing.T) {
	b := scalar.New(plan.NewContext(fault.Span{}), sqlapi.Environment{})
	for _, function := range []string{"vec", "list_of", "list_value", "row"} {
		value := b.Function(function, plan.Integer(1))
		e := element(value.Type, slices.Repeat([]*plan.Expr{value}, 2*maxListedValues), plan.Integer(0))
		if checked, errs := expr.Check(b.NSPL(e, nil), nil, expr.Options{}); len(errs) > 0 || checked.Optional {
			t.Errorf("values of %s are optional or invalid: %v", function, errs)
		}
	}
}
