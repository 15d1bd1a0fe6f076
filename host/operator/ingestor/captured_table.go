// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The SQL tables of one replication slot share an ingestor, which is named after the first. Each has
// one route, in the order of descriptor.TablesOption, and failures are reported under that table's name.

func (i *instance) sharedByTables() bool { return i.plan.Tables != nil }

// routeOwner returns the object that the failures of a route name.
func (i *instance) routeOwner(route int) ident.Ref {
	owner := i.plan.Ref
	if i.sharedByTables() {
		relay := string(i.plan.Routes[route].Relay.Ref.Name)
		owner.Kind = ident.KindTable
		owner.Name = ident.Name(strings.TrimSuffix(relay, string(ast.ChangesSuffix)))
	}
	return owner
}

// reportToTables reports each undecodable change to the route of its table, or to all routes if
// that is unknown.
func (g *group) reportToTables(l *lanes.Lane, failures []runtime.Failure, src runtime.Source) {
	for _, f := range failures {
		number := failedTable(&f)
		var only *route
		if number >= 1 && number <= len(g.i.routes) {
			only = g.i.routes[number-1]
			table := string(only.faults.Node.Name)
			columnPrefix := fmt.Sprintf("t%d_%.40s_", number, table) // in a plan of release 0.4
			f.Reason = "table " + table + ": " + strings.Replace(f.Reason, columnPrefix, "", 1)
		}
		g.report(l, []runtime.Failure{f}, src, only, nil)
	}
}

// failedTable returns the number of the table that an undecodable change belongs to, or 0. It
// removes that number from the reason of an error of the source.
func failedTable(f *runtime.Failure) (number int) {
	reason, suffix, found := strings.Cut(f.Reason, descriptor.ErrorTable)
	if found {
		f.Reason = reason
		number, _ = strconv.Atoi(suffix)
	} else {
		number = tableNumber(f.Payload)
	}
	return number
}

// growthOf is runtime.Growth, but knows that a change takes only the route of its table.
func growthOf(plan *model.Ingestor) (growth float64) {
	if plan.Tables == nil {
		return runtime.Growth(&plan.Node)
	}
	for _, r := range plan.Routes {
		growth = max(growth, runtime.RouteGrowth(r.Construct))
	}
	return growth
}
