// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// SplitSinkChanges separates the statements that change emitters, clients and codecs from the others.
// Renames count as the former, because the new definitions of sinks use the new names.
func SplitSinkChanges(changes []ast.Statement) (ofSinks, others []ast.Statement) {
	for _, s := range changes {
		if changesSink(s) {
			ofSinks = append(ofSinks, s)
		} else {
			others = append(others, s)
		}
	}
	return ofSinks, others
}

func changesSink(s ast.Statement) bool {
	switch s := s.(type) {
	case ast.Definition:
		return isSinkPart(s.DefKind())
	case *ast.Drop:
		return isSinkPart(s.Kind)
	case *ast.Alter:
		return s.Renames() || isSinkPart(s.Kind)
	}
	return false
}

func isSinkPart(kind ident.Kind) bool {
	return kind == ident.KindEmitter || kind == ident.KindClient || kind == ident.KindCodec
}

// CanRepairFirst reports whether the step replaces sinks, and could do so in a step of its own that
// leaves all held rows in place.
func (s Step) CanRepairFirst() bool {
	ofSinks, others := SplitSinkChanges(s.Statements)
	d := s.Before
	d.MemoryRoom = nil
	first, bad := d.check(ofSinks)
	if len(bad) > 0 || first.EmitsHeldRows() || len(first.ReplacedEmitters()) == 0 {
		return false
	}
	d.Catalog = first.Catalog
	_, bad = d.check(others)
	return len(bad) == 0
}

// RepairFirstError rejects a step for which CanRepairFirst holds, because the present sinks did not
// take the rows that it would discard.
func RepairFirstError(reason string) fault.Diagnostics {
	return fault.Diagnostics{{
		Stage: fault.StagePlan, Code: fault.DomainBusy,
		Message: "the change would lose held rows that could not be emitted: " + reason,
		Hint:    "commit the changes to emitters, clients and codecs first, and then the rest; nervix apply does that",
	}}
}

// IsRepairFirstError reports whether the diagnostics include that of RepairFirstError.
func IsRepairFirstError(list fault.Diagnostics) bool {
	return slices.ContainsFunc(list, func(d fault.Diagnostic) bool {
		return d.Stage == fault.StagePlan && d.Code == fault.DomainBusy
	})
}
