// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// storedSQL is the descriptor of a table, a view, a mirror, or a definition that one of them or a retired
// emitter owns.
type storedSQL struct {
	SQL struct {
		Generated *ast.Generated          `json:"generated,omitempty"`
		Compiled  *ast.Compiled           `json:"compiled,omitempty"`
		MemberOf  ident.Name              `json:"member_of,omitempty"`
		Inferred  *descriptor.SourceTable `json:"inferred,omitempty"`
		Mirror    *ast.MirrorState        `json:"mirror,omitempty"`
	} `json:"sql"`
	// Info is ast.Create.StorageInfo.
	Info json.RawMessage `json:"info,omitempty"`
}

// sqlPrefix starts every storedSQL and no other descriptor.
const sqlPrefix = `{"sql":`

func sqlDescriptor(head *ast.Create) string {
	stored := storedSQL{Info: json.RawMessage(head.StorageInfo)}
	stored.SQL.Generated, stored.SQL.Compiled = head.Generated, head.Compiled
	stored.SQL.MemberOf, stored.SQL.Inferred, stored.SQL.Mirror = head.MemberOf, head.Inferred, head.Mirror
	text, _ := json.Marshal(stored) // Info is valid JSON
	return string(text)
}

func restoreSQL(head *ast.Create, descriptor string) error {
	var stored storedSQL
	err := json.Unmarshal([]byte(descriptor), &stored)
	head.Generated, head.Compiled, head.StorageInfo = stored.SQL.Generated, stored.SQL.Compiled, string(stored.Info)
	head.MemberOf, head.Inferred, head.Mirror = stored.SQL.MemberOf, stored.SQL.Inferred, stored.SQL.Mirror
	return err
}

// restoreSQLDefinition is restoreSQL, and also restores the inferred columns of a table.
func restoreSQLDefinition(def ast.Definition, stored string) error {
	err := restoreSQL(def.Head(), stored)
	table, ok := def.(*ast.CreateTable)
	if err != nil || !ok || table.Like == nil || table.Inferred == nil {
		return err
	}
	merged, errs := infer.WithInferred(table, table.Inferred)
	if errs != nil {
		return errs
	}
	*table = *merged
	return nil
}

// StoredOwner returns the table or view that owns a committed definition, or the zero value. private
// is as in ast.IsPrivate. def may be nil.
func StoredOwner(def *registry.Definition) (owner ast.Object, private bool) {
	if def == nil || !strings.HasPrefix(def.Descriptor, sqlPrefix) {
		return ast.Object{}, false
	}
	var head ast.Create
	err := restoreSQL(&head, def.Descriptor)
	if err != nil || head.Generated == nil { // Read reports the error
		return ast.Object{}, false
	}
	return head.Generated.Owner, head.Generated.Owner.Name != def.Key.Name
}

// Declared is catalog.Catalog.Declared for a committed definition.
func Declared(d *registry.Domain, key registry.Key) registry.Key {
	owner, _ := StoredOwner(d.Definitions.At(key))
	if owner.Name == "" {
		return key
	}
	return registry.Key{Kind: owner.Kind, Name: owner.Name}
}

// StoredIdle is catalog.Catalog.Idle for a committed ingestor.
func StoredIdle(d *registry.Domain, ingestor *registry.Definition) bool {
	owner, _ := StoredOwner(ingestor)
	pacer := registry.Key{Kind: ident.KindPacer, Name: owner.Name + ast.PacerSuffix}
	isReader := func(k registry.Key) bool { return k.Kind.Operator() && k != ingestor.Key && k != pacer }
	relay := registry.Key{Kind: ident.KindRelay, Name: owner.Name}
	hasKey := d.Definitions.At(registry.Key{Kind: ident.KindResultTable, Name: owner.Name + ast.RowsSuffix}) != nil
	return owner.Kind == ident.KindTable && !hasKey && !slices.ContainsFunc(d.Referrers(relay), isReader)
}

// unparsableSQL rejects a table or view that could be stored but not read back. Its parts can exceed the
// limits of the parser although its query does not.
func (s Step) unparsableSQL() Findings {
	for _, p := range s.Change.Puts {
		owner := s.After.Catalog.Declared(p.Ref)
		if !ast.IsSQL(owner.Kind) {
			continue
		}
		_, bad := parse.Statement(print.Statement(p.Definition))
		if len(bad) > 0 {
			operation := s.Bringing(ident.Ref{Domain: owner.Domain, Kind: ident.KindRelay, Name: owner.Name})
			message := fmt.Sprintf("the plan of %s %s cannot be stored: %s", owner.Kind, owner.Name, bad[0].Message)
			return At(operation, fault.Diagnostics{fault.At(fault.StagePlan, fault.SQLLimit,
				s.Statements[operation-s.First].Where(), s.InUserTerms(message), "divide the query into several views")})
		}
	}
	return nil
}

// InUserTerms is model.InUserTerms for the objects before and after a planned step.
func (s Step) InUserTerms(message string) string {
	return model.InUserTerms(s.Before.Catalog, model.InUserTerms(s.After.Catalog, message))
}

// SQLWarnings returns the warnings of a planned step about tables and views.
func (s Step) SQLWarnings() fault.Diagnostics {
	return slices.DeleteFunc(slices.Clone(s.Change.Warnings), func(d fault.Diagnostic) bool {
		return !strings.HasPrefix(string(d.Code), "sql.")
	})
}
