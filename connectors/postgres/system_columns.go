// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// systemColumns has the names that no table may give a column. Other systems allow them, and a
// bounding box often has xmin and xmax. With CREATE IF MISSING, the column of such a value gets
// systemColumnSuffix. Names are converted where a request enters the connector.
var systemColumns = []string{"tableoid", "xmin", "cmin", "xmax", "cmax", "ctid"}

const systemColumnSuffix = "_"

// columnName returns the name of the column that CREATE IF MISSING provides for a value.
func columnName(value string) string {
	if slices.Contains(systemColumns, value) {
		return value + systemColumnSuffix
	}
	return value
}

// valueName returns the name of the value that columnName converts into a column, or else column.
func valueName(column string) string {
	value := strings.TrimSuffix(column, systemColumnSuffix)
	if slices.Contains(systemColumns, value) {
		return value
	}
	return column
}

func columnNames(values []string) (columns []string) {
	for _, value := range values {
		columns = append(columns, columnName(value))
	}
	return columns
}

// withColumnNames returns a copy of a request with CREATE IF MISSING in which columnName has
// converted all names. It fails if two values would share a column.
func withColumnNames(r sdk.SinkRequest) (sdk.SinkRequest, error) {
	if r.Target == nil {
		return r, nil
	}
	values := slices.Clone(r.Values)
	for i, v := range r.Values {
		values[i].Name = columnName(v.Name)
		if values[i].Name != v.Name && r.ValueIndex(values[i].Name) >= 0 {
			reason := fmt.Sprintf("the value %q is named like a system column, and %q is taken; rename one of them",
				v.Name, values[i].Name)
			return r, sdk.UnusableTarget(r.Options[descriptor.TableOption], reason)
		}
	}

	target := *r.Target
	target.Columns = slices.Clone(target.Columns)
	for i, c := range target.Columns {
		target.Columns[i].Name = columnName(c.Name)
		target.Columns[i].FormerNames = columnNames(c.FormerNames)
	}
	target.Replacement.OwnedColumns = columnNames(target.Replacement.OwnedColumns)
	target.Replacement.UnchangedColumns = columnNames(target.Replacement.UnchangedColumns)
	r.Values, r.Target = values, &target

	var key []string
	if json.Unmarshal([]byte(r.Options["conflict_columns"]), &key) == nil && len(key) > 0 { // newTarget reports an error
		text, _ := json.Marshal(columnNames(key)) // strings always encode
		r.Options = maps.Clone(r.Options)
		r.Options["conflict_columns"] = string(text)
	}
	return r, nil
}

// scanOfTarget returns a copy of a scan in which columnName has converted all names.
func scanOfTarget(scan descriptor.ChecksumScan) descriptor.ChecksumScan {
	scan.Columns = slices.Clone(scan.Columns)
	for i, c := range scan.Columns {
		scan.Columns[i].Name = columnName(c.Name)
	}
	return scan
}
