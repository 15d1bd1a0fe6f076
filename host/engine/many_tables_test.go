// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestInstallingADefinitionAllocatesAsOftenAmongManyTables(t *testing.T) {
	const few, many, repeats = 10, 300, 21
	statements := []string{
		"CREATE TABLE added (k BIGINT PRIMARY KEY, v BIGINT)",
		"CREATE VIEW total AS SELECT v, count(*) AS n FROM t1 GROUP BY v",
		"DROP VIEW total",
		"DROP TABLE added",
	}
	bubble(t, func(n *node) {
		n.runViews(0)
		tables := 0

		// Unlike plannedMutation, this parses only the definitions that have changed.
		var known planner.Domain
		plan := func(text string) *registry.MutateModels {
			statement, faults := parse.Statement(text)
			n.must(faults.Err())
			d := n.state.Domains[nodetest.Domain]
			known, faults = planner.Read(d, known)
			n.must(faults.Err())
			step, findings := known.Change(statement)
			n.must(findings.In(1).Err())
			return step.Mutation(d, 1)
		}

		// High counts include background work of the store, and a rare low one lacks work that ends later.
		// So this takes the count a third of the way up.
		measure := func(size int) map[string]uint64 {
			for ; tables < size; tables++ {
				n.must(n.apply(plan(fmt.Sprintf("CREATE TABLE t%d (k BIGINT PRIMARY KEY, v BIGINT)", tables))))
			}
			pass(time.Second)
			counts := make(map[string][]uint64)
			for i := range repeats * len(statements) {
				statement := statements[i%len(statements)]
				mutation := plan(statement)
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				n.must(n.apply(mutation))
				pass(time.Millisecond)
				runtime.ReadMemStats(&after)
				counts[statement] = append(counts[statement], after.Mallocs-before.Mallocs)
			}
			typical := make(map[string]uint64)
			for statement, all := range counts {
				slices.Sort(all)
				typical[statement] = all[repeats/3]
			}
			return typical
		}

		amongFew, amongMany := measure(few), measure(many)
		for _, statement := range statements {
			if amongMany[statement] > amongFew[statement]*13/10 { // the trees of the catalog get deeper
				t.Errorf("%s takes %d allocations among %d tables, and %d among %d",
					statement, amongFew[statement], few, amongMany[statement], many)
			}
		}
	})
}

// slowSinks takes a while to open each sink.
type slowSinks struct {
	*nodetest.Sink
	delay time.Duration
}

func (s slowSinks) OpenSink(
	ctx context.Context, plan connector.SinkPlan, events connector.SinkEvents,
) (connector.SinkSession, error) {
	time.Sleep(s.delay)
	return s.Sink.OpenSink(ctx, plan, events)
}

func TestPauseReportsWhetherAStartMakesProgress(t *testing.T) {
	bubble(t, func(n *node) {
		n.source("probes")
		second := replace(t, short[strings.Index(short, "CREATE EMITTER"):], "EMITTER sink", "EMITTER second")
		n.run(short + replace(t, second, "PATH '", "PATH 'second-"))
		n.close()
		n.open()
		n.e.config.Sinks = slowSinks{n.sink, 3 * time.Second}
		n.must(install(n.e, nil, n.state))

		// The sinks are open after 3 s and 6 s.
		m := n.plannedMutation("CREATE TABLE t (k BIGINT PRIMARY KEY)")
		quiesce := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(n.t.Context(), timeout)
			defer cancel()
			resume, err := n.e.Quiesce(ctx, operator.Change{Domain: nodetest.Domain, Level: model.LevelEntityPause, Puts: m.Puts})
			if err == nil {
				resume()
			}
			return err
		}
		require.Equal(t, fault.CauseOf(quiesce(2*time.Second)), fault.DrainTimedOut)
		require.Equal(t, fault.CauseOf(quiesce(2*time.Second)), operator.StillStarting)
		require.NoError(t, quiesce(3*time.Second))
	})
}
