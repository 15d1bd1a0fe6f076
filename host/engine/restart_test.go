// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
)

// plannedMutation returns the command for a statement, which may be SQL.
func (n *node) plannedMutation(text string) *registry.MutateModels {
	n.t.Helper()
	stmt, errs := parse.Statement(text)
	n.must(errs.Err())
	d := n.state.Domains[nodetest.Domain]
	at, errs := planner.Read(d, planner.Domain{})
	n.must(errs.Err())
	step, findings := at.Change(stmt)
	n.must(findings.In(1).Err())
	return step.Mutation(d, 1)
}

func TestRestartWaitsForTheOutcomeOfAChange(t *testing.T) {
	bubble(t, func(n *node) {
		var answer atomic.Pointer[registry.State]
		n.e.config.AnnounceRestart = func(context.Context, ident.Domain) (*registry.State, error) {
			if s := answer.Load(); s != nil {
				return s, nil
			}
			return nil, errors.New("no leader answers")
		}
		n.leased(short)
		for _, text := range []string{
			"DROP EMITTER sink",
			"CREATE VIEW totals AS SELECT bed, COUNT(*) AS n FROM outs GROUP BY bed",
			"CREATE EMITTER sink FROM totals TO FILE files PATH 'out.ndjson' ENCODE JSON",
		} {
			n.must(n.apply(n.plannedMutation(text)))
		}
		n.renew(time.Hour)
		n.wantOpen(time.Minute, 1) // the first start follows no pause

		n.edit(func(d *registry.Domain) { d.Attempt++ })
		n.wantOpen(time.Minute, 0)
		previous := n.commit(n.plannedMutation("CREATE SCHEMA later (n I64)"))
		answer.Store(n.state)
		n.wantOpen(time.Minute, 0)
		n.must(install(n.e, previous, n.state))
		n.wantOpen(time.Minute, 1)
	})
}
