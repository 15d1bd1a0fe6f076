// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"errors"

	"github.com/apache/arrow-go/v18/arrow/bitutil"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// residual evaluates the part of ON that the index does not cover. A pair for which it fails is reported
// and does not match.
type residual struct {
	program *expr.Program
	sides   [2]*rowcodec.Decoder
	// The outcome of the last evaluation. Pairs are numbered in the order of the candidates' rows.
	mask     []byte
	failures []runtime.Failure
}

// newResidual returns nil if the plan has no residual.
func newResidual(plan *model.Joiner) *residual {
	if plan.Residual == nil {
		return nil
	}
	r := &residual{program: plan.Residual}
	for i, side := range plan.Sides {
		r.sides[i] = rowcodec.NewSchemaDecoder(side.Values.Arrow())
	}
	return r
}

// evaluate tests every row of the candidates against its probe, which is of the given side. It sets
// s.Err and returns false if a row is malformed.
func (r *residual) evaluate(s *stateful.Step, side keyed.Table, format rowFormat, candidates []candidate) bool {
	var stored storedRow
	for _, c := range candidates {
		for offset := pageHeader; offset < len(c.page); {
			offset = format.read(c.page, offset, &stored)
			_, probeErr := r.sides[side].Append(c.probe.fields)
			_, storedErr := r.sides[right-side].Append(stored.fields)
			if probeErr != nil || storedErr != nil {
				s.Err = errors.Join(probeErr, storedErr)
				return false
			}
		}
	}
	s.Bench.BeginRows(r.sides[left].Len(), nil, s.Now)
	env := &s.Bench.Env
	for i, record := range records {
		env.Columns[record] = r.sides[i].Finish(env.Alloc)
	}
	var failed *expr.Failures
	r.mask, failed = r.program.EvalMask(env, r.mask)
	r.failures = runtime.FromPredicate(r.failures[:0], operation, r.program.Reads(), failed)
	for _, record := range records {
		for _, column := range env.Columns[record] {
			column.Release()
		}
	}
	return true
}

func (r *residual) holds(pair int) bool { return bitutil.BitIsSet(r.mask, pair) }

// failure returns the failure of a pair. It must be called with ascending numbers.
func (r *residual) failure(pair int) (_ runtime.Failure, failed bool) {
	for len(r.failures) > 0 && int(r.failures[0].Row) < pair {
		r.failures = r.failures[1:]
	}
	if len(r.failures) == 0 || int(r.failures[0].Row) != pair {
		return runtime.Failure{}, false
	}
	return r.failures[0], true
}
