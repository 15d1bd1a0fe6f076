// SPDX-License-Identifier: Apache-2.0

package desired

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/planner"
)

// Actual is a domain as a node has it. The zero value is one that does not exist.
type Actual struct {
	Create *ast.CreateDomain
	// Started says that it has run before, or runs.
	Running, Started bool
	// Halted says that it counts as running, and only a STOP and a START will make it move.
	Halted bool
	// NoLiveChanges is set if some node runs version 0.2, which needs a STOP for most changes.
	NoLiveChanges bool
	// Restart is set if the user wants a STOP and START around any change.
	Restart bool
	// SinkFails reports whether the sink of a running emitter has an error. It may be nil.
	SinkFails func(emitter ident.Name) bool
	// Definitions stand after what they name.
	Definitions []ast.Definition
	// Versions are the completed ones of each resource, ascending.
	Versions map[ident.Name][]Version
	// Connectors are what the node has installed; nil if that is unknown.
	Connectors planner.Connectors
}

// Version is one completed upload.
type Version struct {
	Number   uint64 `json:"version"`
	Checksum string `json:"checksum"`
}

// Export writes the domain as a text that Read takes. Numbers of versions differ from node to node, so each processor follows an upload that
// names its files by checksum.
func (a Actual) Export() string {
	statements := []ast.Statement{a.Create, &ast.Use{Name: a.Create.Name}}
	var processors []ast.CreateWASM
	for _, def := range a.Definitions {
		if p, ok := def.(*ast.CreateWASM); ok {
			processors = append(processors, *p)
		} else {
			statements = append(statements, def)
		}
	}
	byVersion := func(a, b ast.CreateWASM) int {
		return cmp.Or(cmp.Compare(a.Resource.Name, b.Resource.Name), cmp.Compare(a.Version.Number, b.Version.Number))
	}
	slices.SortStableFunc(processors, byVersion)
	for i, p := range processors {
		if i == 0 || byVersion(processors[i-1], p) != 0 {
			folder := fmt.Sprintf("%s/%s/%d", a.Create.Name.Name, p.Resource.Name, p.Version.Number)
			sum := a.checksum(p.Resource.Name, p.Version.Number)
			statements = append(statements, &ast.Upload{Resource: p.Resource, Directory: ast.Text{Value: folder}, Checksum: &ast.Text{Value: sum}})
		}
		p.Version = ast.Version{Latest: true}
		statements = append(statements, &p)
	}
	var text strings.Builder
	for _, s := range statements {
		text.WriteString(print.Statement(s) + ";\n\n")
	}
	if a.Running {
		return text.String() + "START;\n"
	}
	return text.String() + "STOP;\n"
}

// checksum is empty for a version that the node lacks.
func (a Actual) checksum(resource ident.Name, number uint64) string {
	for _, v := range a.Versions[resource] {
		if v.Number == number {
			return v.Checksum
		}
	}
	return ""
}

// latest is zero for a resource without versions.
func (a Actual) latest(resource ident.Name) Version {
	if all := a.Versions[resource]; len(all) > 0 {
		return all[len(all)-1]
	}
	return Version{}
}
