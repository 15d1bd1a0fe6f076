// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// A tableCopy is a RESTORE TABLE with AS, or an UNDROP of a writable table. It creates a writable table
// from the rows that a restore point has at its epoch.
//
// Like CREATE TABLE AS, it stages the table, fills it and commits the rename. So the table appears with
// all its rows or not at all.
type tableCopy struct {
	restorepoint.Undo
	session *session
	point   query.Point
	// past is the definition at the point.
	past *ast.CreateTable
}

// executeUndo executes an UNDROP or RESTORE of a table or view on the PostgreSQL port.
func (s *session) executeUndo(
	ctx context.Context, u restorepoint.Undo, stmt ast.Statement, text string, last bool,
) (out control.Outcome, err error) {
	if s.txn.explicit || s.txn.hasWrites() {
		return out, errInTransaction(commandTag(print.Statement(stmt)))
	}
	if err := cmp.Or(s.checkWritable(), s.commitDefinitionsEarly(ctx)); err != nil {
		return out, err
	}
	u, err = s.qualifyUndo(ctx, u)
	if err != nil {
		return out, err
	}
	c, err := s.planTableCopy(ctx, u)
	switch {
	case err != nil:
	case c != nil:
		out, err = c.run(ctx)
	default:
		out, err = s.executeControl(ctx, stmt, print.Statement(u.Statement()), last)
		if err != nil {
			err = unlocated(err)
		}
	}
	if err != nil {
		return out, err
	}

	// RESTORE VIEW has no ACCEPT LOSS, so its reply must name the sinks that get rows twice.
	for _, n := range out.Notices {
		if n.Kind == registry.NoticeRepeat {
			s.notice("", "warning: "+n.Text)
		}
	}
	if u.WrittenAs != nil && s.translatesNames() {
		s.keepSpelling(ctx, u, parse.Spelling(text, *u.WrittenAs))
	}
	return out, nil
}

// keepSpelling records the capitals in the new name of a restored object. The object exists in any case, so
// a failure is only a notice.
func (s *session) keepSpelling(ctx context.Context, u restorepoint.Undo, spelling string) {
	labels := ddl.NameLabel(spelling)
	if labels[ast.LabelName] == "" {
		return
	}
	alter := &ast.Alter{
		Kind: u.Object.Kind, Name: ast.Ident{Name: u.As}, Ops: []ast.AlterOp{{Verb: ast.SetLabels, Value: labels}},
	}
	if _, err := s.newInternalSession(s.role(), s.domain).send(ctx, print.Statement(alter)); err != nil {
		s.notice("", "warning: its name is in lower case, because "+unlocated(err).Error())
	}
}

// qualifyUndo resolves the names of a statement with search_path.
func (s *session) qualifyUndo(ctx context.Context, u restorepoint.Undo) (restorepoint.Undo, error) {
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil || !s.translatesNames() {
		return u, err
	}
	names, written := s.namesIn(at.graph.Catalog()), u
	var past catalog.Catalog
	if u.Point != nil {
		point, err := s.openPoint(ctx, at, u.Point.Value)
		if err != nil {
			return u, err
		}
		past = point.Graph().Catalog()
	}
	for _, namespace := range names.Path() {
		candidate := u
		candidate.Object.Name = ast.InNamespace(namespace, string(u.Object.Name))
		_, missing := candidate.Find(at.domain)
		if missing == nil && (u.Point == nil || past.Relation(candidate.Object.Name) != nil) {
			u = candidate
			break
		}
	}
	u.As = u.Object.Name
	if written.As != written.Object.Name {
		u.As, err = names.New(ast.Ident{Name: written.As}, false)
	}
	return u, err
}

// planTableCopy returns nil and no error if the control plane executes the statement.
func (s *session) planTableCopy(ctx context.Context, u restorepoint.Undo) (*tableCopy, error) {
	if u.Object.Kind != ident.KindTable {
		return nil, nil
	}
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil {
		return nil, err
	}
	listed, err := u.Find(at.domain)
	if err != nil {
		return nil, err
	}
	point, err := s.openPoint(ctx, at, listed.Name)
	if err != nil {
		return nil, err
	}
	past, _ := point.Graph().Catalog().Relation(u.Object.Name).(*ast.CreateTable)
	if u.Point == nil && past != nil && !past.Writable {
		return nil, nil
	}
	if _, err := u.Check(listed, point.Graph().Catalog(), at.graph.Catalog()); err != nil {
		return nil, err
	}
	if point.Domain().HasRun() && at.domain.Status != registry.Running {
		return nil, query.NewError(fault.DomainStopped,
			"database "+string(s.domain)+" is stopped, so no rows can be written", "run START first")
	}
	return &tableCopy{Undo: u, session: s, point: point, past: past}, nil
}

// run creates the table. The session must have no uncommitted work, and has none afterwards.
func (c *tableCopy) run(ctx context.Context) (_ control.Outcome, err error) {
	s := c.session
	done := s.config.Points.Protect(ctx, s.domain, c.point.Listed())
	defer func() { done(err == nil) }()

	s.finalizeEarlyCommits()
	if err := c.queue(ctx); err != nil {
		s.rollback()
		return control.Outcome{}, unlocated(err)
	}
	if err := s.commit(ctx); err != nil {
		return control.Outcome{}, err
	}
	out := control.Outcome{Text: c.Text(c.point.Listed())}
	if at, err := s.currentRevision(ctx, ident.RightWrite); err == nil { // the table exists in any case
		out.Notices = c.SensitiveNotices(c.point.Graph().Catalog(), at.graph.Catalog())
		out.Notices = append(out.Notices, c.Notices(c.point.Listed(), c.point.Domain(), at.graph.Catalog())...)
		out.Notices = append(out.Notices, c.EarlierDrops(at.domain)...)
	}
	for _, n := range out.Notices {
		out.Text += "\n" + control.NoticeLine(n)
	}
	return out, nil
}

// queue stages and fills the table, and queues the definitions that give it its name and indexes.
func (c *tableCopy) queue(ctx context.Context) error {
	s := c.session
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil {
		return err
	}
	table, err := c.definition(ctx, at.graph.Catalog())
	if err != nil {
		return err
	}
	staged, err := s.createStaged(ctx, *table, "", model.NarrowColumns(c.point.Graph().Catalog(), c.past.DefName())...)
	if err != nil {
		return err
	}
	if c.point.Domain().HasRun() || !c.past.Writable {
		err = c.fill(ctx, staged)
	}
	statements := []string{ddl.Rename(staged, c.As)}
	restoration := generations.Restoration{Point: c.point.Graph().Catalog(), From: c.Object, As: c.As}
	for _, index := range restoration.Indexes(at.graph.Catalog()) {
		statements = append(statements, print.Statement(index))
	}

	// The default privileges may have changed while the table was filled.
	if revoke := c.Revocation(cmp.Or(s.config.Control.State().Domains[s.domain], at.domain)); revoke != nil {
		statements = append(statements, print.Statement(revoke))
	}
	for _, text := range statements {
		if err == nil {
			_, err = s.queue(ctx, text)
		}
	}
	return err
}

// definition returns the table to create.
func (c *tableCopy) definition(ctx context.Context, now catalog.Catalog) (*ast.CreateTable, error) {
	table := astutil.Clone(c.past)
	if !c.past.Writable {
		columns, err := c.storedColumns(ctx)
		if err != nil {
			return nil, err
		}
		table = &ast.CreateTable{Columns: columns}
		if !c.past.HasHiddenKey() {
			table.Key = c.past.Key
		}
	}
	table.Name.Name = c.As
	if c.As != c.Object.Name || c.Point != nil { // a copy is for keeping the rows of that time
		table.Retention = nil
	}
	table.Labels = maps.Clone(table.Labels)
	if c.As != c.Object.Name {
		delete(table.Labels, ast.LabelName)
	}
	marked := restorepoint.SensitiveSince(c.point.Graph(), now, c.session.isPostgres(), c.Object.Name)
	restorepoint.MarkSensitive(table, c.point.Graph(), c.Object.Name, marked)

	// Beside its original, a copy derives its own names for constraints and sequences.
	original, _ := now.Relation(c.Object.Name).(*ast.CreateTable)
	if original != nil {
		maps.DeleteFunc(table.Labels, func(label, _ string) bool { return strings.HasPrefix(label, ast.LabelPartName) })
		table.KeyName = ""
		for i := range table.Uniques {
			table.Uniques[i].Name = ""
		}
	}
	if original != nil || !c.past.Writable {
		table.Text.Value = print.TableElements(table)
	}
	return table, nil
}

// storedColumns returns plain columns for those of a table with a source, which may be computed.
func (c *tableCopy) storedColumns(ctx context.Context) ([]ast.TableColumn, error) {
	p, err := c.plan(ctx, c.selectAll())
	if err != nil {
		return nil, err
	}
	columns := columnsOfResult(&ast.CreateTableAs{Query: p.stmt.(*ast.QueryStatement).Query}, p.columns)
	for i, column := range columns {
		at := slices.IndexFunc(c.past.Columns, func(past ast.TableColumn) bool { return past.Name.Text == column.Name.Text })
		if at >= 0 {
			columns[i].TypeText = cmp.Or(c.past.Columns[at].TypeText, column.TypeText)
			columns[i].NotNull = c.past.Columns[at].NotNull
		}
	}
	return columns, nil
}

func (c *tableCopy) selectAll() string {
	return fmt.Sprintf("SELECT * FROM %s AT RESTORE POINT ''", ddl.Quote(c.Object.Name))
}

// fill buffers the rows of the point in a staged table. RESTORE TABLE also continues the sequences.
func (c *tableCopy) fill(ctx context.Context, staged ident.Name) error {
	text := "RESTORE TABLE " + ddl.Quote(staged) + " FROM RESTORE POINT ''"
	if !c.past.Writable {
		text = "INSERT INTO " + ddl.Quote(staged) + " " + c.selectAll()
	}
	p, err := c.plan(ctx, text)
	if err != nil {
		return err
	}
	_, err = p.change(ctx, query.Call{}, &scanWarnings{statement: p})
	return err
}

// plan compiles a statement that names committed tables. Whatever it reads at a restore point stands for
// the table to copy.
func (c *tableCopy) plan(ctx context.Context, text string) (*planned, error) {
	at, err := c.session.currentRevision(ctx, ident.RightWrite)
	if err := cmp.Or(err, c.point.Check(c.Object.Name)); err != nil {
		return nil, err
	}
	stmt, faults := parse.Statement(text)
	if len(faults) > 0 {
		return nil, faults
	}
	source := query.PointRelation{Label: ast.PointReads(stmt)[0].PointLabel(), Name: c.Object.Name, Point: c.point}
	p := &planned{session: c.session, stmt: stmt, revision: at}
	p.options = exec.Options{Postgres: true, Points: []query.PointRelation{source}}
	p.plan, err = p.compile(at)
	return p, err
}

// copyNative executes a native command if it is a tableCopy. It may be repeated, because it then finds the
// name taken.
func (s *session) copyNative(ctx context.Context, r Request) (out control.Outcome, handled bool, err error) {
	u, ok := restorepoint.UndoOf(r.Statement)
	if !ok || !r.Transaction.IsZero() {
		return out, false, nil
	}
	if _, executed := s.config.Control.State().Execution(r.Reference); executed {
		return out, false, nil
	}
	handled = true
	defer s.recoverPanic(&err)
	c, err := s.planTableCopy(ctx, u)
	if c == nil {
		return out, err != nil, err
	}
	out, err = c.run(ctx)
	return out, true, err
}
