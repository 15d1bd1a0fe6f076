// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// planned is a statement that reads or writes stored rows. It is compiled again when definitions change.
type planned struct {
	session *session
	// written is the statement of the client, and text its key in the plan cache. stmt is the same after
	// bindings, and names only committed objects.
	written, stmt ast.Statement
	text          string
	mentions      []ddl.Mention
	bindings      ddl.Bindings
	options       exec.Options
	// pointReads has the result of ast.PointReads for written.
	pointReads []*ast.FromItem
	// boundGraph and boundSettings are nil, or those for which bindings holds in a transaction without changes.
	boundGraph    *model.Graph
	boundSettings *settings
	// literalZone is the zone of the session when it prepared the statement.
	literalZone string
	// system is options.System, as of the latest execution.
	system systemAccess
	// right is the privilege that it needs on the domain; see choosePermit.
	// A constant query names only system relations, which
	// check their own privileges, and also works without it.
	right    ident.Right
	constant bool
	access   accessCheck
	// revision is that of the latest execution. The plan belongs to its graph.
	revision revision
	// warningsChanged receives the warnings about what the statement reads. If it is nil, they are sent as notices.
	warningsChanged func([]fault.Warning)
	plan
}

// A plan has exactly one of its last five fields.
type plan struct {
	parameters, columns []query.Column
	dialect             sqlapi.Dialect
	// source is the statement that was compiled.
	source ast.Statement
	// settings is nil unless the plan has values of the session, which had these settings.
	settings *settings
	// points is the exec.Options.Points that it was compiled with.
	points []query.PointRelation
	// locks is set for a query with FOR UPDATE.
	locks []*write.Statement

	query        *exec.Plan
	subscription *exec.Subscription
	write        *write.Statement
	analyzed     *exec.Plan
	explanation  string
}

func (s *session) newPlanned(
	ctx context.Context, stmt ast.Statement, text string, declared []query.Column,
) (*planned, error) {
	if c, ok := stmt.(*ast.Copy); ok && c.Source != nil {
		stmt = c.Source
	}
	p := &planned{
		session: s, written: stmt, stmt: stmt, text: text, right: ident.RightRows, pointReads: ast.PointReads(stmt),
		options: exec.Options{Postgres: s.options.Postgres, Declared: declared, CacheKey: text},
	}
	p.options.System = &p.system
	p.literalZone = cmp.Or(s.preparedZone, s.zoneName())
	switch stmt := stmt.(type) {
	case *ast.QueryStatement:
		p.constant = p.pointReads == nil && !slices.ContainsFunc(stmt.Query.Tables(), isUserRelation)
	case *ast.Subscribe, *ast.CreateSubscription, *ast.Explain:
	default:
		p.right = ident.RightWrite
	}
	p.access.required = p.right
	var err error
	p.revision, err = p.authorize(ctx)
	if err != nil {
		return nil, err
	}
	p.plan, err = p.compileReserved(ctx, p.revision)
	if err != nil {
		return nil, err
	}
	return p, p.checkCompiled(ctx, p.revision)
}

// authorize checks the privileges and returns the definitions that the statement may use. It precedes
// compiling, because errors reveal definitions.
func (p *planned) authorize(ctx context.Context) (revision, error) {
	p.choosePermit()
	at, err := p.resolve(ctx)
	if err != nil {
		return revision{}, err
	}
	return at, p.checkNamed(ctx, at)
}

// resolve checks p.right, binds the names of the statement, and returns the definitions that they refer to.
func (p *planned) resolve(ctx context.Context) (revision, error) {
	s := p.session
	defer func() { p.system = s.systemAccess() }()
	state := s.config.Control.State()
	withoutDomain := p.constant && (state.Domains[s.domain] == nil || !s.holds(state, p.right, s.domain))
	if !withoutDomain {
		if err := s.awaitPrepared(ctx, p.right, p.written); err != nil {
			return revision{}, err
		}
	}
	if err := p.openPoints(ctx); err != nil {
		return revision{}, err
	}
	p.noteCopyBack()
	if _, namesRelay := p.written.(*ast.CreateSubscription); !withoutDomain && !namesRelay && s.usesDraft() {
		at, err := p.translate(ctx)
		if s.isPostgres() || !p.needsCommit(at, err) {
			return at, err
		}
	}
	p.stmt, p.bindings, p.options.CacheKey = p.written, nil, p.text // USE may have left such a domain
	p.boundGraph, p.boundSettings = nil, nil
	err := s.commitDefinitionsEarly(ctx)
	if err != nil && codeOf(err) == fault.TransactionActive && p.isIndependentOfQueued(ctx) {
		err = nil // the definitions stay queued, and are committed after the writes
	}
	if err != nil {
		return revision{}, err
	}
	if withoutDomain {
		return revision{}, s.authorize(ctx, ident.RightLogin)
	}
	return s.currentRevision(ctx, p.right)
}

func (p *planned) compile(at revision) (compiled plan, err error) {
	graph := at.graph
	if graph != nil {
		if faults := graph.Catalog().CheckDatabase(p.stmt); len(faults) > 0 {
			return plan{}, &query.Error{Diagnostics: faults}
		}
	}
	var described interface {
		Parameters() []query.Column
		Columns() []query.Column
	}
	executor := p.session.config.Executor
	compiled.source, compiled.dialect, compiled.points = p.stmt, p.currentDialect(), p.options.Points
	p.options.Dialect = compiled.dialect
	switch stmt := p.stmt.(type) {
	case *ast.Explain:
		q := stmt.Statement.(*ast.QueryStatement).Query
		explained, err := executor.Prepare(graph, q, p.options)
		if err != nil {
			return plan{}, err
		}
		compiled.parameters, compiled.columns = explained.Parameters(), textColumns("QUERY PLAN")
		if stmt.Analyze {
			compiled.analyzed = explained
			return compiled, p.session.checkPrivate(explained.Relations())
		}
		compiled.explanation, err = executor.Explain(graph, q, p.options)
		return compiled, err
	case *ast.QueryStatement:
		if stmt.Query.Locking != nil && p.session.translatesNames() {
			compiled.query, compiled.locks, err = p.compileLocking(at, stmt)
		} else {
			compiled.query, err = executor.Prepare(graph, stmt.Query, p.options)
		}
		described = compiled.query
	case *ast.Subscribe:
		compiled.subscription, err = executor.PrepareSubscription(graph, stmt, p.options)
		described = compiled.subscription
	case *ast.CreateSubscription:
		compiled.subscription, err = p.compileWithSnapshot(graph, stmt)
		described = compiled.subscription
	default:
		if compiled.dialect.Postgres && returnsJoinedColumns(stmt) {
			return plan{}, query.NewError(fault.SQLUnsupported, "RETURNING * is not supported with FROM or USING",
				"name the columns of the changed table, as in RETURNING t.*")
		}
		compiled.write, err = write.Prepare(executor, waitingLog{p.session}, at.domain, graph, stmt, p.options)
		described = compiled.write
	}
	if err != nil {
		return plan{}, err
	}
	compiled.parameters, compiled.columns = p.markUses(described.Parameters()), described.Columns()
	if p.system.described {
		compiled.settings = p.session.settings
	}
	return compiled, p.session.checkPrivate(compiled.relations())
}

// relations returns the tables and views that a query, subscription or write uses.
func (c plan) relations() []ident.Name {
	switch {
	case c.query != nil:
		return c.query.Relations()
	case c.subscription != nil:
		return []ident.Name{c.subscription.Relation()}
	}
	return c.write.Relations()
}

// checkPrivate fails if one of the relations is a temporary or staged object of another session.
func (s *session) checkPrivate(relations []ident.Name) error {
	for _, name := range relations {
		if owner := ast.SessionOf(name); owner != "" && owner != s.ownerTag && !s.isInternal {
			return unlocated(fault.Diagnostics{catalog.PrivateToSession(name, fault.Span{})})
		}
	}
	return nil
}

// refresh checks the privilege, and brings the plan up to date. It keeps the types that the client knows.
func (p *planned) refresh(ctx context.Context) error {
	at, err := p.authorize(ctx)
	if err != nil {
		return err
	}
	writes := p.write != nil || p.locks != nil
	if at.graph != p.revision.graph || p.stmt != p.source || p.dialect != p.currentDialect() ||
		writes && at.domain != p.revision.domain || p.settings != nil && p.settings != p.session.settings ||
		!samePoints(p.points, p.options.Points) {
		next, err := p.compileReserved(ctx, at)
		if err != nil {
			return err
		}
		if err := cmp.Or(checkColumns(p.columns, next.columns), checkColumns(p.parameters, next.parameters)); err != nil {
			return err
		}
		p.plan = next
	}
	p.revision = at
	return p.checkCompiled(ctx, at)
}

// outdated reports whether definitions have changed since the last refresh, and the transaction may see that.
func (p *planned) outdated() bool {
	s, used := p.session, p.revision.domain
	newest := s.config.Control.State().Domains[s.domain]
	return s.txn.snapshot == nil && used != nil && newest != nil && newest.Model != used.Model
}

// execute starts the statement, and repeats it if it is interrupted before it has an effect or returns a row.
func (p *planned) execute(ctx context.Context, call query.Call) (query.Result, error) {
	if call.Input != nil {
		kept := &write.KeptInput{Rows: call.Input}
		defer kept.Release()
		call.Input = kept
	}
	repeat := p.session.newRepetition()
	result, err := p.start(ctx, call, repeat)
	if err != nil || p.query == nil || !repeat.standalone {
		return result, err
	}
	// A query reads only when its rows are fetched.
	restart := func(ctx context.Context, cause error) (query.Rows, error) {
		if err := repeat.await(ctx, cause); err != nil {
			return nil, err
		}
		next, err := p.start(ctx, call, repeat)
		return next.Rows, err
	}
	result.Rows = &repeatedRows{Rows: result.Rows, restart: restart}
	return result, nil
}

// start makes attempts until one succeeds or cannot be repeated.
func (p *planned) start(ctx context.Context, call query.Call, repeat *repetition) (query.Result, error) {
	var previous error
	for {
		err := p.refresh(ctx)
		if err != nil && call.Input != nil && codeOf(err) == fault.QueryChanged {
			err = cmp.Or(previous, err) // the client has sent its rows for the old columns
		}
		if err != nil {
			return query.Result{}, err
		}
		hadWrites := p.session.txn.hasWrites()
		result, err := p.attempt(ctx, call)
		if err == nil {
			result.Rows = p.access.shield.hideRows(result.Rows)
			return result, nil
		}
		previous = err

		// A concurrent change of definitions needs no delay, and allows a repetition in a transaction too.
		if isSerializationFailure(err) && !hadWrites && p.outdated() {
			continue
		}
		if err := repeat.await(ctx, err); err != nil {
			return query.Result{}, p.access.shield.hideError(err)
		}
	}
}

func (p *planned) attempt(ctx context.Context, call query.Call) (result query.Result, err error) {
	committed, err := p.commitFailingViews(ctx)
	if committed {
		err = p.refresh(ctx)
	}
	if err != nil {
		return result, err
	}

	result.Command = "SELECT"
	switch {
	case p.query != nil:
		result.Rows, err = p.read(ctx, call)
	case p.subscription != nil:
		result.Rows, err = p.subscribe(ctx, call.Arguments)
	case p.write != nil:
		warnings := &scanWarnings{statement: p}
		result, err = p.change(ctx, call, warnings)
		if err == nil {
			p.warnOfReads(p.write.Relations(), warnings.sent)
			p.warnOfExpiry()
		}
	default:
		report, err := p.explain(ctx, call)
		return query.Result{Command: "EXPLAIN", Rows: lineRows(cmp.Or(string(report.JSON), report.Text))}, err
	}
	return result, err
}

// read starts a query.
func (p *planned) read(ctx context.Context, call query.Call) (query.Rows, error) {
	s := p.session
	if p.locks != nil && s.continuesAfter(call.Last) {
		locked, err := p.lockRows(ctx, call)
		if err != nil {
			return nil, err
		}
		s.txn.locked = locked
	}
	snapshot, pin, err := s.snapshotToRead(ctx, p.revision, p.query.Relations(), call.Last)
	s.txn.locked.release()
	s.txn.locked = nil
	if err != nil && call.Last && !s.txn.explicit && s.txn.hasWrites() && codeOf(err) == fault.SQLUnsupported {
		return p.readAfterCommit(ctx, call)
	}
	if err != nil {
		return nil, err
	}
	warnings := &scanWarnings{statement: p}
	rows, err := p.query.Run(warningSnapshot{s.atTransactionTime(snapshot), warnings}, call.Arguments)
	if err != nil {
		pin.release()
		return nil, err
	}
	warnings.sent = p.warnOfReads(p.query.Relations(), nil)
	s.warnOfSourceTypes(p.query.Warning())
	if pin == nil && p.points == nil {
		return rows, nil
	}
	return &storedRows{rows: rows, control: s.config.Control, permit: p.access.permit, pin: pin}, nil
}

// readAfterCommit serves `INSERT ...; SELECT * FROM view` in one request. The view has the rows only after
// the commit, which would follow the query anyway.
func (p *planned) readAfterCommit(ctx context.Context, call query.Call) (query.Rows, error) {
	if err := p.session.commit(ctx); err != nil {
		return nil, err
	}
	rows, err := p.read(ctx, call)
	if err != nil {
		return nil, afterCommit(err)
	}
	return committedRows{rows}, nil
}

// change executes a write.
func (p *planned) change(ctx context.Context, call query.Call, warnings *scanWarnings) (query.Result, error) {
	s := p.session
	if err := s.checkWritable(); err != nil {
		return query.Result{}, err
	}
	t := &s.txn
	if t.outdatedReads != nil && p.write.ChangesTableOf(t.outdatedReads) {
		return query.Result{}, query.NewError(fault.TransactionActive,
			"this transaction has changed definitions since its first query, so this write cannot be checked for conflicts",
			"under REPEATABLE READ, put definitions before the first query or after the last write")
	}
	if err := p.checkCompleteInputs(); err != nil {
		return query.Result{}, err
	}
	call = s.writeCall(call)
	if call.Last && !t.explicit && !t.hasWrites() && t.snapshot == nil && len(t.queued) == 0 {
		return write.Autocommit(s.reportingWaits(ctx), p.write, warningStore{s.config.Store, warnings}, waitingLog{s}, call)
	}
	sources := p.write.Sources()
	pin, err := s.pinEpochs(ctx, p.revision, write.WithWritable(p.write.Relations(), sources), false)
	if err != nil {
		return query.Result{}, err
	}
	defer pin.release()
	result, err := t.writes.Execute(ctx, p.write, warningSnapshot{s.atTransactionTime(pin.snapshot), warnings}, call)
	if err == nil {
		t.permits.add(s, &p.access)
		t.reads = t.reads.AfterWrite(p.write, sources, pin.snapshot)
	}
	return result, err
}
