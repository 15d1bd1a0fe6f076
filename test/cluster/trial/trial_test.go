// SPDX-License-Identifier: Apache-2.0

// Package trial runs three nodes for hours, as a small company would, and compares all their results
// with PostgreSQL's. It runs only with -duration; see `make trial`.
package trial

import (
	"flag"
	"regexp"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/dbt"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

var (
	duration       = flag.Duration("duration", 0, "how long the load runs; it runs longer if each event needs that to occur once")
	modelCount     = flag.Int("views", 100, "the number of dbt models, at least 10")
	stepInterval   = flag.Duration("interval", 3*time.Second, "the pause of each writer between two transactions")
	eventPattern   = flag.String("events", "", "a regular expression that selects events by name")
	failureTimeout = flag.Duration("failure-timeout", 10*time.Second, "the failure timeout of the nodes")
)

func TestMain(m *testing.M) { servers.Main(m) }

// trial is the cluster and the systems around it. Only the test's goroutine uses it.
type trial struct {
	*nodes.Cluster
	t     *testing.T
	began time.Time
	// source is the mirrored database, and warehouse has its copy and a sink.
	source, warehouse, kafka *servers.Server
	// reference gets every input that the cluster gets, and has the same views. It has no outages.
	reference *pgclient.Conn
	project   *dbt.Project
	load      *load
	// relations are compared with the reference, and mirrored with the source.
	relations, mirrored []string
	// subscriberFile has the subscriber's copy of the view balances.
	subscriberFile string
	// round counts the passes through events, from 1.
	round int
}

// TestTrial spends a tenth of its time on the previous release, and half on the upgrade and the events.
// The rest has no events, since a restart would hide a leak.
func TestTrial(t *testing.T) {
	if *duration == 0 {
		t.Skip("takes hours; run `make trial`")
	}
	selected := regexp.MustCompile(*eventPattern)
	tr := start(t)
	tr.run("the previous release", func(*trial) { time.Sleep(*duration / 10) })
	tr.run("the rolling upgrade", (*trial).upgrade)
	tr.run("the remaining dbt models", func(*trial) { tr.createModels(len(modelKinds), *modelCount) })
	for tr.round == 0 || time.Since(tr.began) < *duration*6/10 {
		tr.round++
		for _, e := range events {
			if selected.MatchString(e.name) {
				tr.run(e.name, e.run)
			}
			time.Sleep(*duration / 240)
		}
	}
	tr.run("steady load", func(*trial) { tr.checkLevel(*duration * 4 / 10) })
}

// run runs a phase under load. Then the cluster must recover by itself, with all results right.
func (tr *trial) run(name string, phase func(*trial)) {
	tr.t.Logf("%s: %s", time.Since(tr.began).Round(time.Second), name)
	phase(tr)
	tr.load.awaitProgress()
	tr.AwaitReplicas()
	tr.checkResults()
	tr.t.Log(tr.measure())
	if tr.t.Failed() {
		tr.t.FailNow()
	}
}

// url returns the address of the database on a running node.
func (tr *trial) url() string {
	running := tr.Others(nil)
	return pgclient.URL(running[tr.round%len(running)], "shop")
}

// exec runs statements that must succeed on a new connection, and returns the rows of the last.
func (tr *trial) exec(url string, statements ...string) (rows string) {
	tr.t.Helper()
	conn := pgclient.Connect(tr.t, url)
	defer conn.Close(tr.t.Context())
	for _, statement := range statements {
		rows = conn.Run(statement)
	}
	return rows
}

// execOnBoth runs statements on the cluster and on the reference.
func (tr *trial) execOnBoth(statements ...string) {
	tr.t.Helper()
	tr.exec(tr.url(), statements...)
	for _, statement := range statements {
		tr.reference.Run(statement)
	}
}
