// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Script follows the statements of a text as a session would send them, without a node. It judges those in the domains that the text itself
// creates, in each up to the first that is refused: what follows would only tell the consequences. The zero value is ready.
type Script struct {
	// Findings count the statements of the text, from 1, as operations.
	Findings Findings
	// Checked counts the statements that were judged, without START and STOP.
	Checked int
	// Connectors may be set before the first statement. Options and metadata of other kinds than these and FILE are not judged.
	Connectors Connectors

	domains  map[ident.Domain]Domain
	selected ident.Domain
	seen     int
	inside   bool // of a transaction
	waiting  []ast.Statement
	numbers  []int // of the waiting statements
}

// Next takes the next statement of the text.
func (t *Script) Next(stmt ast.Statement) {
	t.seen++
	switch s := stmt.(type) {
	case *ast.CreateDomain:
		if t.domains == nil {
			t.domains = map[ident.Domain]Domain{}
		}
		if !s.IfNotExists { // else it may exist on the node with objects that the text does not show
			t.domains[s.Name.Name] = Offline(s)
		}
	case *ast.Use:
		t.selected = s.Name.Name
	case *ast.Begin:
		t.inside = true
	case *ast.Revert:
		t.inside, t.waiting, t.numbers = false, nil, nil
	case *ast.Commit:
		t.plan(t.selected)
	case *ast.Drop:
		if s.Kind == ident.KindDomain {
			delete(t.domains, s.Name.Name)
		}
	}
	if is := ast.TraitsOf(stmt); is.Queueable() {
		t.send(is.In(t.selected), stmt)
	}
}

func (t *Script) send(domain ident.Domain, s ast.Statement) {
	t.waiting, t.numbers = append(t.waiting, s), append(t.numbers, t.seen)
	if !t.inside {
		t.plan(domain)
	}
}

func (t *Script) plan(name ident.Domain) {
	stmts, numbers := t.waiting, t.numbers
	t.inside, t.waiting, t.numbers = false, nil, nil
	d, known := t.domains[name]
	if !known {
		return
	}
	d.Connectors = func() Connectors { return t.Connectors }
	steps, bad := d.Batch(stmts)
	for _, s := range steps {
		t.domains[name] = s.After
		if s.After.Running == s.Before.Running {
			t.Checked += len(s.Statements)
		}
	}
	for _, f := range bad.first() {
		t.Findings = append(t.Findings, Finding{numbers[f.Operation-1], f.Diagnostic})
		delete(t.domains, name)
	}
}
