// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// SelectedText returns the result of a query of a view, with a JSON object on each line.
func SelectedText(selected Entries) string {
	var b strings.Builder
	for _, e := range selected.Listed {
		b.WriteString(plain.Line(string(e.Payload)) + "\n")
	}
	if selected.Omitted > 0 {
		b.WriteString("omitted: " + strconv.FormatUint(selected.Omitted, 10) + "\n")
	}
	return b.String()
}

// SelectedJSON returns the JSON of the result of a query of a view. incomplete may be nil.
func SelectedJSON(schema *types.Schema, selected Entries, incomplete *loss.Report) []byte {
	var columns rows
	for _, f := range schema.Fields() {
		column := record{{"name", f.External()}, {"type", f.Type.WithDatetimes().String()}}
		if f.Type.Scalar == types.Date {
			column = append(column, pair{"date", true})
		}
		columns = append(columns, column)
	}
	objects := make([]json.RawMessage, len(selected.Listed))
	for i, e := range selected.Listed {
		objects[i] = e.Payload
	}
	members := section{{"columns", columns}, {"rows", objects}, {"omitted", selected.Omitted}}
	if incomplete != nil {
		members = append(members, pair{"incomplete", incomplete})
	}
	return Inspection{members}.JSON()
}
