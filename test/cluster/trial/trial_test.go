// SPDX-License-Identifier: Apache-2.0

// Package trial runs three nodes for hours, as a company with two teams would, and compares all their
// results with PostgreSQL's. It runs only with -duration; see `make trial`.
//
// Each team has a database. In shop, an application commits through an ORM, under the views of a dbt
// project. In supply, two mirrors copy PostgreSQL and MongoDB to a warehouse. An analyst of each team
// queries some of its views.
package trial

import (
	"flag"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/dbt"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

var (
	duration       = flag.Duration("duration", 0, "how long the load runs, or longer until each event has occurred")
	commitRate     = flag.Float64("rate", 100, "the commits of the application per second")
	modelCount     = flag.Int("views", 100, "the number of dbt models, at least 12")
	capMiB         = flag.Int("cap", 1024, "the memory of each node in MiB")
	stepInterval   = flag.Duration("interval", 3*time.Second, "the time between two writes to each source")
	queryInterval  = flag.Duration("query-interval", time.Second, "the least time between the starts of two queries")
	eventPattern   = flag.String("events", "", "a regular expression that selects events and mistakes by name")
	failureTimeout = flag.Duration("failure-timeout", 10*time.Second, "the failure timeout of the nodes")
)

func TestMain(m *testing.M) { servers.Main(m) }

// trial is the cluster and the systems around it. Only the test's goroutine uses it, except for addresses.
type trial struct {
	*nodes.Cluster
	t     *testing.T
	began time.Time
	// addresses has the PostgreSQL port of each node, for the jobs of the load.
	addresses atomic.Pointer[[]string]
	// source and mongo are the mirrored databases, and warehouse has their copies and a sink.
	source, mongo, warehouse, kafka *servers.Server
	// reference gets every input that the cluster gets, and has the views of both teams. It has no outages.
	reference *pgclient.Conn
	project   *dbt.Project
	load      *load
	// relations lists the tables and views of each database that are compared with the reference. A view
	// follows those that it reads.
	relations map[string][]string
	// mirrored lists the tables that are compared with the source.
	mirrored []string
	// subscriberFile has the subscriber's copy of the view balances.
	subscriberFile string
	// upgraded is set once the teams use the features that the previous release lacks.
	upgraded bool
	backups  backupSchedule
	mistakes mistakeSchedule
	// round counts the passes through events, from 1.
	round int
}

// A phase is something that happens to the cluster under load.
type phase struct {
	name string
	run  func(*trial)
}

// TestTrial spends a tenth of its time on the previous release, and half on the upgrade and the events.
// The rest has mistakes but no events, since a restart would hide a leak.
func TestTrial(t *testing.T) {
	if *duration == 0 {
		t.Skip("takes hours; run `make trial`")
	}
	tr := start(t)
	tr.run("the previous release", func(*trial) { time.Sleep(*duration / 10) })
	tr.run("the rolling upgrade", (*trial).upgrade)
	tr.run("the new features", (*trial).adoptFeatures)
	tr.mistakes = mistakeSchedule{kinds: selected(mistakeKinds), due: time.Now()}
	for tr.round == 0 || time.Since(tr.began) < *duration*6/10 {
		tr.round++
		for _, e := range selected(events) {
			tr.run(e.name, e.run)
			tr.makeDueMistake()
			time.Sleep(*duration / 240)
		}
		for tr.mistakes.made < len(tr.mistakes.kinds) && time.Since(tr.began) >= *duration*6/10 {
			tr.makeMistake()
		}
		time.Sleep(*duration / 240)
	}
	tr.run("steady load", func(*trial) { tr.checkLevel(*duration * 4 / 10) })
	tr.run("the loss of all nodes", (*trial).restoreCluster)
}

// selected returns the phases that -events selects.
func selected(phases []phase) []phase {
	pattern := regexp.MustCompile(*eventPattern)
	return slices.DeleteFunc(slices.Clone(phases), func(p phase) bool { return !pattern.MatchString(p.name) })
}

// run runs a phase under load. Then the cluster must recover by itself, with all results right.
func (tr *trial) run(name string, action func(*trial)) {
	tr.t.Logf("%s: %s", time.Since(tr.began).Round(time.Second), name)
	tr.load.loggedErrors.Clear()
	action(tr)
	tr.requireRunning(tr.Nodes...)
	tr.load.awaitProgress()
	tr.AwaitReplicas()
	tr.checkResults()
	tr.checkPrivileges()
	tr.t.Log(tr.measure())
	if tr.t.Failed() {
		tr.t.FailNow()
	}
}

// requireRunning ends the test if one of the nodes has exited.
func (tr *trial) requireRunning(expected ...*nodes.Node) {
	tr.t.Helper()
	for _, n := range expected {
		if !n.Running() {
			tr.t.Fatalf("%s has exited by itself, with code %d", n.Name, n.Exit())
		}
	}
}

// node returns a running node, which differs from round to round.
func (tr *trial) node() *nodes.Node {
	running := tr.Others(nil)
	return running[tr.round%len(running)]
}

// adminURL returns the connection string of the administrator.
func (tr *trial) adminURL(database string) string { return pgclient.URL(tr.node(), database) }

// engineerURL returns the connection string of the user who changes the definitions of a database.
func (tr *trial) engineerURL(database string) string {
	return pgclient.UserURL(tr.node(), database, database+"_engineer", password)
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

// execOnBoth runs statements in a database of the cluster, and in the reference.
func (tr *trial) execOnBoth(database string, statements ...string) {
	tr.t.Helper()
	tr.exec(tr.engineerURL(database), statements...)
	for _, statement := range statements {
		tr.reference.Run(statement)
	}
}

// createView creates a view in a database and in the reference. From then on, the two are compared.
func (tr *trial) createView(database, name, query string) {
	tr.t.Helper()
	tr.execOnBoth(database, "CREATE VIEW "+name+" AS "+query)
	tr.relations[database] = append(tr.relations[database], name)
}
