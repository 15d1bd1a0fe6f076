// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	sqlquery "github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/storage/datadir"
)

const migratedDatabase = "migrated"

// migrations commits transactions with both definitions and writes. Each sets the table version to its
// number, and replaces the table data and the view labelled with ones that have the same.
type migrations struct {
	*simulation
	// acknowledged is the last number whose COMMIT has succeeded, and possible the last that may have.
	acknowledged, possible atomic.Int64
}

// connect calls f with a session that other nodes can list, as they can those of the PostgreSQL port.
func (m *migrations) connect(id ident.Node, f func(*client) error) error {
	return m.onNode(m.t.Context(), id, func(ctx context.Context, p *process) error {
		entry := p.node.Load().Activity().Register(activity.Client{User: datadir.AdminUser})
		defer entry.Close()
		session, err := p.node.Load().Sessions().Open(ctx, sqlquery.SessionOptions{
			User: datadir.AdminUser, Postgres: true, Database: migratedDatabase, ProcessID: entry.ProcessID(),
		})
		if err != nil {
			return err
		}
		defer session.Close()
		return f(&client{p: p, ctx: ctx, session: session})
	})
}

// require retries f until it succeeds.
func (m *migrations) require(what string, f func(*client) error) {
	m.submit(&statement{text: what, run: func(c *client) error { return m.connect(c.p.ID, f) }})
	m.awaitStatement()
}

// migrate runs transaction n, and calls committing just before its COMMIT.
func (m *migrations) migrate(c *client, n int64, committing func()) error {
	err := c.exec(strings.Split(fmt.Sprintf(`BEGIN; UPDATE version SET n = %[1]d;
		CREATE TABLE fresh AS SELECT %[1]d AS n; DROP TABLE data; ALTER TABLE fresh RENAME TO data;
		CREATE OR REPLACE VIEW labelled AS SELECT count(*) * %[1]d AS n FROM version;
		CREATE SCHEMA contested%[1]d`, n), ";")...)
	committing()
	if err != nil {
		return err
	}
	previous := m.possible.Swap(n)
	err = c.exec("COMMIT")
	switch {
	case !c.p.Alive():
	case err == nil:
		m.acknowledged.Store(n)
	case !hasCode(err, fault.WriteUncertain):
		m.possible.Store(previous)
	}
	return err
}

// audit expects all relations to show the same transaction.
func (m *migrations) audit(c *client) error {
	acknowledged := m.acknowledged.Load()
	text, err := c.report(`SELECT concat_ws(' ', version.n, data.n, stacked.n, labelled.n)
		FROM version, data, stacked, labelled`)
	if err != nil || !c.p.Alive() {
		return err
	}
	var n int64
	_, _ = fmt.Sscan(text, &n) // a missing number fails below
	if text != fmt.Sprint(n, n, n, n) || n < acknowledged || n > m.possible.Load() {
		m.Failf("the audit reads %q after migration %d", text, acknowledged)
	}
	return nil
}

// checkCleanedUp fails while there are staged or recovered tables.
func checkCleanedUp(c *client) error {
	tables, err := c.report("LIST TABLES WITH DEFINITIONS")
	if err == nil && (strings.Contains(tables, "pg_") || strings.Contains(tables, "recovered_")) {
		return fmt.Errorf("tables are left over: %s", tables)
	}
	return err
}

// TestMigrationsAreAtomic disturbs each step of their commits with a fault or a conflicting definition.
func TestMigrationsAreAtomic(t *testing.T) {
	eachSeed(t, 2, 200, func(t *testing.T, seed uint64) {
		simulate(t, 3-2*int(seed%3/2), seed, func(s *simulation) {
			s.execute(&statement{text: "CREATE DATABASE " + migratedDatabase + " DIALECT postgres"})
			m := &migrations{simulation: s}
			m.require("the setup", func(c *client) error {
				return c.exec("BEGIN", "CREATE TABLE version AS SELECT 0 AS n", "CREATE TABLE data AS SELECT 0 AS n",
					"CREATE VIEW greatest_n AS SELECT max(n) AS n FROM data",
					"CREATE VIEW stacked AS SELECT min(n) AS n FROM greatest_n",
					"CREATE VIEW labelled AS SELECT count(*) * 0 AS n FROM version", "COMMIT")
			})
			for n := range int64(4) {
				m.runRound(n + 1)
			}
		})
	})
}

// runRound runs one migration beside an auditor. The first round has a conflict, and the others a fault.
func (m *migrations) runRound(n int64) {
	node, rng := m.anyNode(), m.forkRandom()
	committing := make(chan struct{})
	signal := sync.OnceFunc(func() { close(committing) })
	m.submit(&statement{text: fmt.Sprint("migration ", n), run: func(*client) error {
		select {
		case <-committing: // it has had its attempt
		default:
			err := m.connect(node, func(c *client) error { return m.migrate(c, n, signal) })
			m.Logf("  migration %d on %v returns %v", n, node, err)
			signal()
		}
		return nil
	}})
	<-committing
	auditing, stop := context.WithCancel(m.t.Context())
	defer stop()
	m.Work.Go(func() {
		for interval := 5 * time.Millisecond; osclock.Wait(auditing, upTo(rng, interval)) == nil; interval += interval / 3 {
			_ = m.connect(pick(rng, m.Nodes), m.audit) // the node may be faulty
		}
	})

	// The entries of a commit create the marker, queue its drop, begin the COMMIT and apply it.
	m.awaitIncrease(&m.logEntries, pick(m.rng, []int{0, 1, 2, 2, 2, 3, 3, 4}))
	time.Sleep(upTo(m.rng, pick(m.rng, []time.Duration{time.Millisecond, 10 * time.Millisecond, 40 * time.Millisecond})))
	victim := pick(m.rng, []ident.Node{node, m.Leader(), m.State().Domains[migratedDatabase].Shard(0).Owner()})
	switch f := pick(m.rng, nodeFaults); {
	case n == 1:
		err := m.connect(victim, func(c *client) error { return c.exec("CREATE SCHEMA contested1") })
		m.Logf("  the conflicting definition returns %v", err)
	case n == 2 || f.needsPeers && len(m.Nodes) == 1:
		m.Logf("FAULT crash (%v)", victim)
		m.crash(victim)
	default:
		m.Logf("FAULT %s (%v)", f.name, victim)
		f.inject(m.simulation, victim)
	}
	time.Sleep(upTo(m.rng, 20*time.Second))
	m.converge()
	m.require("the cleanup", checkCleanedUp)
	m.require("the audit", m.audit)
}
