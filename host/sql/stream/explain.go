// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// explain returns the tree of a view that has been generated. Its first line describes the result.
func (g *generator) explain(q *plan.Query) string {
	result := note{updating: g.result.Updating, details: g.note.details}
	if result.updating {
		result.details = slices.Concat([]string{g.describeKey()}, result.details)
	}
	printer := plan.Printer{Written: true, Name: plan.WrittenNames(q), Note: g.describeNode}
	first, rest, _ := strings.Cut(printer.Query(q), "\n")
	return first + "  [" + result.String() + "]\n" + rest
}

// describeKey names the columns that identify a row of an updating view.
func (g *generator) describeKey() string {
	if len(g.result.Key) == 0 {
		return "one row"
	}
	var names []string
	for _, field := range g.result.Key {
		at := slices.IndexFunc(g.result.Columns, func(c sqlapi.Column) bool { return c.Field == field })
		if at < 0 {
			return "key: all columns and " + string(field)
		}
		names = append(names, g.result.Columns[at].Name)
	}
	return "key: " + strings.Join(names, ", ")
}

// describeNode returns the note of a source or of a node with state, and "" for other nodes.
func (g *generator) describeNode(n plan.Node) string {
	_, isScan := n.(*plan.Scan)
	if note := g.notes[n]; note != nil && (isScan || len(note.details) > 0) {
		return note.String()
	}
	return ""
}

func (n *note) String() string {
	kind := "append-only"
	if n.updating {
		kind = "updating"
	}
	return strings.Join(slices.Concat([]string{kind}, n.details), "; ")
}
