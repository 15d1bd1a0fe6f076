// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/sqlscript"
)

// A Simulation is a program to be loaded into the simulated nodes of `nervixd test`.
type Simulation struct {
	Statements []parse.Parsed
	template   fileRun // copied for each node
}

// ParseSimulation parses a program, and prints its syntax errors.
func ParseSimulation(text string) (*Simulation, error) {
	r := fileRun{log: slog.New(slog.DiscardHandler), simulated: true}
	statements, diagnostics := r.parseProgram(text)
	if len(diagnostics) > 0 {
		return nil, r.refuse(diagnostics)
	}
	return &Simulation{Statements: statements, template: r}, nil
}

// Load executes the program on a node and starts its domains. With asWritten it prints warnings.
// Without, clocks start at the simulated time, and each operator has one subtask.
func (s *Simulation) Load(ctx context.Context, n *daemon.Node, asWritten bool) error {
	r := s.template
	r.node = n
	return r.simulate(ctx, s.Statements, asWritten)
}

func (r *fileRun) simulate(ctx context.Context, statements []parse.Parsed, asWritten bool) error {
	if asWritten {
		r.printWarnings(statements)
	}
	if !sqlscript.CreatesDomain(statements) {
		for _, implied := range []string{"CREATE DOMAIN sql", "USE sql"} {
			if bad := r.execute(ctx, implied); len(bad) > 0 {
				return bad
			}
		}
	}
	for _, s := range statements {
		if changed := simulated(s.Stmt); changed != nil && !asWritten {
			if bad := r.execute(ctx, print.Statement(changed)); len(bad) > 0 {
				return bad
			}
		} else if err := r.written(ctx, s.Stmt); err != nil {
			return err
		}
	}
	if !r.transaction.IsZero() { // START would only be staged, and cases would pass with nothing running
		return errors.New("the program's last transaction is never committed; end it with COMMIT")
	}
	state := r.node.Control().State()
	for _, r.domain = range state.DomainNames() {
		if state.Domains[r.domain].Status != registry.Running {
			if bad := r.execute(ctx, "START"); len(bad) > 0 {
				return fmt.Errorf("domain %s cannot be started: %w", r.domain, bad)
			}
		}
	}
	return nil
}

// withoutClients removes the warnings that point into a CREATE CLIENT.
func withoutClients(warnings fault.Diagnostics, statements []parse.Parsed) fault.Diagnostics {
	for _, s := range statements {
		if client, ok := s.Stmt.(*ast.CreateClient); ok {
			span := client.Where()
			warnings = slices.DeleteFunc(warnings, func(w fault.Diagnostic) bool {
				return span.Offset <= w.Span.Offset && w.Span.Offset < span.End()
			})
		}
	}
	return warnings
}

// simulated returns what replaces a statement in a case, or nil. Clocks start at the simulated time with the
// rate 1. Operators get one subtask, because those of a source without rows would hold the watermark.
func simulated(stmt ast.Statement) ast.Statement {
	if def, ok := stmt.(ast.Definition); ok && !ast.IsSQL(def.DefKind()) && ast.ParallelismOf(def).Count() == 1 {
		return nil
	}
	switch s := stmt.(type) {
	case *ast.Start:
		return &ast.Start{AtNow: s.AtNow || s.At != nil}
	case *ast.CreateBranch:
		return edited(s, func(s *ast.CreateBranch) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateRelay:
		return edited(s, func(s *ast.CreateRelay) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateIngestor:
		return edited(s, func(s *ast.CreateIngestor) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateEmitter:
		return edited(s, func(s *ast.CreateEmitter) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateTable:
		return edited(s, func(s *ast.CreateTable) { s.Parallelism = ast.Parallelism{} })
	case *ast.CreateView:
		return edited(s, func(s *ast.CreateView) { s.Parallelism = ast.Parallelism{} })
	case *ast.Alter:
		return edited(s, func(s *ast.Alter) {
			s.Ops = slices.Clone(s.Ops)
			for i := range s.Ops {
				if s.Ops[i].Verb == ast.SetParallelism {
					s.Ops[i].Value = ast.Parallelism{}
				}
			}
		})
	}
	return nil
}

// edited returns a shallow copy of s that edit has changed.
func edited[S any](s *S, edit func(*S)) *S {
	c := *s
	edit(&c)
	return &c
}
