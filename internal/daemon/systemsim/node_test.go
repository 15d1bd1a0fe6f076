// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	sqlquery "github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
)

const domain = "shop"

var errNodeDown = errors.New("the node is down")

// process is one run of a node.
type process struct {
	*clustertest.Process
	s *simulation
	// node is nil until the start is complete.
	node atomic.Pointer[daemon.Node]
}

// start starts a node in the background, unless it is running.
func (s *simulation) start(id ident.Node) {
	if old := s.processes[id].Load(); old != nil && old.Alive() {
		return
	}
	s.Logf("%v starts", id)
	p := &process{Process: s.Start(id), s: s}
	s.processes[id].Store(p)
	s.Work.Go(p.run)
}

// run opens the node, and closes it after its crash.
func (p *process) run() {
	s := p.s
	environment := &daemon.Environment{
		Identity: datadir.Identity{Node: p.ID, Cluster: s.identity}, Incarnation: p.Incarnation,
		Log: p.Log, Disk: p.Disk, CommitDelay: p.DelayCommit, Sources: p, Sinks: p, Lanes: s.lanes,
		LagLimits: s.lagLimits, SimulatedPairTime: s.pairTime, SpillBytes: s.spillBytes,
		Files: filepath.Join(s.dir, p.ID.String()), PlannedLosses: s.losses.note,
	}
	if s.sortsLoads {
		environment.SimulatedLoadStep = func() { s.mu.Update(func() { s.loadSteps++ }) }
	}
	if len(s.Nodes) > 1 {
		environment.Network = p.Network
	}
	level := slog.LevelInfo
	if *debugLog {
		level = slog.LevelDebug
	}
	data := filepath.Join(s.dir, p.ID.String()+"."+strconv.Itoa(int(p.Incarnation)))
	defer os.RemoveAll(data)
	node, err := daemon.Open(p.Context(), daemon.Options{
		Data: data, Environment: environment, Log: p.Logger(level), SkipVerification: true,
		FileRoot: s.fileRoot(), Connectors: filepath.Join(s.dir, "connectors"),
		BuiltIn:     builtin.Set{Processes: true}, // only for its descriptor of FILE
		StateMemory: s.stateMemory,
		Guests:      daemon.GuestOptions{Max: 13}, RestorePointInterval: time.Duration(s.pointInterval.Load()),
	})
	if err != nil {
		if p.Alive() {
			s.Failf("%v cannot start: %v", p.ID, err)
		}
		return
	}
	p.node.Store(node)
	<-p.Context().Done()
	if err := node.Close(); err != nil {
		s.t.Errorf("closing %v: %v", p.ID, err)
	}
}

// client is a SQL session with the rules of the PostgreSQL port.
type client struct {
	p       *process
	ctx     context.Context
	session sqlquery.Session
	// notices has the messages of the notices and warnings so far, and codes their codes.
	notices []string
	codes   []fault.Code
}

// onNode calls f with the node and a context that also ends with its crash. What a node returns after its
// crash has reached nobody, so the result is then errNodeDown.
func (s *simulation) onNode(ctx context.Context, id ident.Node, f func(context.Context, *process) error) error {
	p := s.processes[id].Load()
	if !p.Alive() || p.node.Load() == nil {
		return errNodeDown
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.Context(), cancel)()
	err := f(ctx, p)
	if !p.Alive() {
		return errNodeDown
	}
	return err
}

// connect calls f with a new session on a node.
func (s *simulation) connect(ctx context.Context, id ident.Node, f func(*client) error) error {
	return s.connectTo(ctx, id, domain, f)
}

// connectTo is connect for any database.
func (s *simulation) connectTo(ctx context.Context, id ident.Node, database ident.Domain, f func(*client) error) error {
	return s.onNode(ctx, id, func(ctx context.Context, p *process) (err error) {
		c := &client{p: p, ctx: ctx}
		options := sqlquery.SessionOptions{User: datadir.AdminUser, Postgres: true, Database: "postgres"}
		if p.Log.State().Domains[database] != nil {
			options.Database = string(database)
		}
		if s.points != nil { // a copy of a table is staged under the number of its session
			entry := p.node.Load().Activity().Register(activity.Client{User: datadir.AdminUser})
			defer entry.Close()
			options.ProcessID = entry.ProcessID()
		}
		options.Notice = func(d fault.Diagnostic) {
			c.notices, c.codes = append(c.notices, d.Message), append(c.codes, d.Code)
		}
		c.session, err = p.node.Load().Sessions().Open(ctx, options)
		if err != nil {
			return err
		}
		defer c.session.Close()
		return f(c)
	})
}

// exec executes statements one by one, until the first error.
func (c *client) exec(statements ...string) error {
	for _, text := range statements {
		if err := c.scan(text, func([]sqlquery.Column, arrow.RecordBatch) {}); err != nil {
			return err
		}
	}
	return nil
}

// scan executes a statement and passes its result to visit.
func (c *client) scan(text string, visit func([]sqlquery.Column, arrow.RecordBatch)) error {
	statement, err := c.session.Prepare(c.ctx, text, nil)
	if err != nil {
		return err
	}
	result, err := statement.Execute(c.ctx, sqlquery.Call{Last: true})
	if err != nil {
		return err
	}
	if result.Rows != nil {
		defer result.Rows.Close()
	}
	for result.Rows != nil {
		batch, err := result.Rows.Next(c.ctx)
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		visit(statement.Columns(), batch)
	}
	return c.session.Sync(c.ctx)
}

// selectAll returns the sorted rows of a relation.
func (c *client) selectAll(r *relation) (rows []row, _ error) {
	err := c.scan("SELECT * FROM "+r.name, func(columns []sqlquery.Column, batch arrow.RecordBatch) {
		for i := range int(batch.NumRows()) {
			rows = append(rows, decodeRow(columns, batch, i))
		}
	})
	return sorted(rows), err
}

// decodeRow returns row i of a result.
func decodeRow(columns []sqlquery.Column, batch arrow.RecordBatch, i int) row {
	values := map[string]int{}
	for j, column := range columns {
		values[column.Name], _ = strconv.Atoi(batch.Column(j).ValueStr(i)) // an added column is null
	}
	return row{values["id"], values["k"], values["side"], values["amount"], values["n"]}
}

// report returns the text of SHOW or DESCRIBE.
func (c *client) report(statement string) (string, error) {
	var lines []string
	err := c.scan(statement, func(_ []sqlquery.Column, batch arrow.RecordBatch) {
		for i := range int(batch.NumRows()) {
			lines = append(lines, batch.Column(0).ValueStr(i))
		}
	})
	return strings.Join(lines, "\n"), err
}
