// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"cmp"

	"github.com/apache/arrow-go/v18/arrow/bitutil"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// conditionSet records which rows of a page satisfy the conditions of DEFINE in one attempt.
type conditionSet struct {
	page       *page
	conditions []condition
	// rows has the rows that the attempt may consume.
	rows span
	// failure is the first failure that the attempt has met. Such a row does not match.
	failure *runtime.Failure
	// current and first decode the rows for a program.
	current, first *rowcodec.Decoder
}

// A condition is a stored BOOL or, if it depends on the first row of the match, a program.
type condition struct {
	stored  operand
	program *expr.Program
	// mask and failures are the outcome of the program for the evaluated rows.
	evaluated span
	mask      []byte
	failures  []runtime.Failure
}

func newConditionSet(plan *model.Ranker, g *page, operands *operandSet) conditionSet {
	schema := plan.Rows.Values.Arrow()
	set := conditionSet{page: g, current: rowcodec.NewSchemaDecoder(schema), first: rowcodec.NewSchemaDecoder(schema)}
	for _, c := range plan.Match.Conditions {
		set.conditions = append(set.conditions, condition{stored: operands.addValue(c.Field), program: c.Program})
	}
	return set
}

// reset begins an attempt.
func (set *conditionSet) reset(rows span) {
	set.rows, set.failure = rows, nil
	for i := range set.conditions {
		set.conditions[i].evaluated = span{}
	}
}

// mayHold reports whether a row can match a variable in some attempt.
func (set *conditionSet) mayHold(row, variable int) bool {
	c := &set.conditions[variable]
	if c.program != nil {
		return true
	}
	value := set.page.rows[row].operand(c.stored)
	return len(value) > 0 && value[0] != 0
}

// holds reports whether a row matches a variable. The rows of one attempt must not decrease.
func (set *conditionSet) holds(s *stateful.Step, row, variable int) bool {
	c := &set.conditions[variable]
	if c.program == nil {
		return set.mayHold(row, variable)
	}
	if row >= c.evaluated.to && !set.evaluate(s, c, row) {
		return false
	}
	at := row - c.evaluated.from
	for ; len(c.failures) > 0 && int(c.failures[0].Row) <= at; c.failures = c.failures[1:] {
		if int(c.failures[0].Row) == at && set.failure == nil {
			set.failure = &c.failures[0]
		}
	}
	return bitutil.BitIsSet(c.mask, at)
}

// evaluate runs a program for a row and some after it: the more, the longer the attempt has lasted. It sets
// s.Err and returns false if a row is malformed.
func (set *conditionSet) evaluate(s *stateful.Step, c *condition, from int) bool {
	const minRows, workPerRow = 4, 8
	rows := set.page.rows
	end := min(from+min(from-set.rows.from+minRows, pageRows), set.rows.to)
	for row := from; row < end && set.current.Bytes()+set.first.Bytes() < pageBytes; row++ {
		_, currentErr := set.current.Append(rows[row].fields)
		_, firstErr := set.first.Append(rows[set.rows.from].fields)
		if err := cmp.Or(currentErr, firstErr); err != nil {
			s.Err = err
			return false
		}
	}
	c.evaluated = span{from, from + set.current.Len()}
	set.page.work += workPerRow * c.evaluated.len()

	s.Bench.BeginRows(c.evaluated.len(), nil, s.Now)
	env := &s.Bench.Env
	env.Columns[expr.RecordInput] = set.current.Finish(env.Alloc)
	env.Columns[expr.RecordWindow] = set.first.Finish(env.Alloc)
	defer release(env.Columns[expr.RecordInput])
	defer release(env.Columns[expr.RecordWindow])
	var failed *expr.Failures
	c.mask, failed = c.program.EvalMask(env, c.mask)
	c.failures = runtime.FromPredicate(nil, opMatch, c.program.Reads(), failed)
	return true
}
