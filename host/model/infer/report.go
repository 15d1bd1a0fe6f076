// SPDX-License-Identifier: Apache-2.0

package infer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// maxReportedColumns keeps the response for a wide table short.
const maxReportedColumns = 50

// SampleReport lists the columns that a table gains from a sample, followed by the notes on
// them. found must have one table. The result is empty if there are no such columns.
func SampleReport(table *ast.CreateTable, found descriptor.Catalog) []string {
	sampled := found.Tables[0].Columns
	known := map[int]bool{}
	for _, column := range table.Columns {
		known[FindColumn(sampled, column.Name.Text)] = true
	}
	for _, name := range table.Like.Exclude {
		known[FindColumn(sampled, name.Text)] = true
	}
	var added []string
	for i, column := range sampled {
		if !known[i] {
			added = append(added, print.SQLName(column.Name)+" "+column.Type)
		}
	}
	if len(added) == 0 {
		return nil
	}
	if more := len(added) - maxReportedColumns; more > 0 {
		added = slices.Replace(added, maxReportedColumns, len(added), fmt.Sprintf("and %d more", more))
	}

	prefix := "TABLE " + string(table.DefName()) + ": "
	lines := []string{prefix + "inferred " + strings.Join(added, ", ")}
	for _, note := range found.Notes {
		if note.Column == "" || !known[FindColumn(sampled, note.Column)] {
			lines = append(lines, prefix+note.Text)
		}
	}
	return lines
}
