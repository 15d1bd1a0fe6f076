// SPDX-License-Identifier: Apache-2.0

package desired

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
)

// ActualOf reads a committed domain, which may be nil.
func ActualOf(d *registry.Domain) (a Actual, defects fault.Diagnostics) {
	if d == nil {
		return a, nil
	}
	read, defects := planner.Read(d, planner.Domain{})
	create, unreadable := parse.Statement(d.Text)
	a = Actual{Running: read.Running, Started: d.Generation > 0, Versions: map[ident.Name][]Version{}}
	a.Starts, a.FailedStarts, a.CanFlush = d.Starts(), d.FailedStarts, d.CanFlush()
	a.Create, _ = create.(*ast.CreateDomain)
	for _, kind := range parse.DomainKinds() {
		a.Definitions = slices.AppendSeq(a.Definitions, read.Catalog.OfKind(kind))
	}
	// Like LIST WITH DEFINITIONS, leave out retired emitters and their parts, which no program declares.
	a.Definitions = slices.DeleteFunc(a.Definitions, func(def ast.Definition) bool {
		return retired.Is(def) || ast.OwnerOf(def).Kind == ident.KindEmitter
	})
	for name, r := range d.Resources {
		for _, v := range r.Versions {
			if v.State == registry.VersionCompleted {
				a.Versions[name] = append(a.Versions[name],
					Version{Number: v.Number, Checksum: fmt.Sprintf("blake3:%x", v.Digest[:])})
			}
		}
	}
	return a, append(defects, unreadable...)
}
