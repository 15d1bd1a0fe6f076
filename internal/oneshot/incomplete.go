// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/internal/process"
)

// acknowledgement is an ACKNOWLEDGE of the program, with the domain that is selected there.
type acknowledgement struct {
	*ast.Acknowledge
	domain ident.Domain
}

// deferAcknowledgements returns the statements without ACKNOWLEDGE. Those run at the end, so that a program
// with one can still resume from --data.
func (r *fileRun) deferAcknowledgements(statements []parse.Parsed) (others []parse.Parsed) {
	var selected ident.Domain
	doesMore := false
	for _, p := range statements {
		switch s := p.Stmt.(type) {
		case *ast.Acknowledge:
			r.acknowledgements = append(r.acknowledgements, acknowledgement{s, selected})
			continue
		case *ast.Use:
			selected = s.Name.Name
		case *ast.CreateDomain, *ast.Start: // `nervixd sql` implies them
			doesMore = doesMore || r.sql == nil
		default:
			doesMore = true
		}
		others = append(others, p)
	}
	r.onlyAcknowledges = len(r.acknowledgements) > 0 && !doesMore
	return others
}

// acknowledge executes the deferred statements, also after a signal has ended the run.
func (r *fileRun) acknowledge(ctx context.Context) error {
	for _, a := range r.acknowledgements {
		r.domain = a.domain
		if err := r.written(context.WithoutCancel(ctx), a.Acknowledge); err != nil {
			return err
		}
	}
	return nil
}

// noteIncomplete prints the marks in the data directory. The summary covers only this run, but results
// also lack what earlier runs have lost. If the run prints a query, only that is reported.
func (r *fileRun) noteIncomplete(temporary bool) {
	state := r.node.Control().State()
	// The summary has skipped rows and what sources have missed, but not what a table finds by itself.
	sourceMissed := slices.ContainsFunc(r.node.Engine().Report().Ingestors, func(i engine.IngestorReport) bool {
		return i.Gaps.Last != "" || len(i.Unread) > 0
	})
	hasQuery := r.sql != nil && r.sql.Plan != nil
	for _, domain := range state.DomainNames() {
		for _, report := range r.node.Incomplete(state.Domains[domain]) {
			subject := report.Object()
			switch {
			case temporary && report.NulledValues == 0 && (report.MissedChanges == 0 || sourceMissed):
				continue
			case report.Name == sqlparts.QueryView || report.Name == sqlparts.SortedView:
				subject = "the result"
			case hasQuery, report.Kind == ident.KindEmitter.String() && report.Origin != subject:
				continue
			}
			fmt.Fprintf(process.Stderr, "note: %s is incomplete: %s\n", subject, plain.Line(report.Text()))
		}
	}
}
