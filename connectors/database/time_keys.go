// SPDX-License-Identifier: Apache-2.0

package database

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// sampledKeys is the number of rows that InferTextKeys reads at each end of a key.
	sampledKeys = 5000
	// sampleTime bounds the sampling of all tables.
	sampleTime = 4 * time.Second
)

// timeRanges has the values that the inferred types hold.
var timeRanges = map[string]string{
	"DATE":      "'0001-01-01' AND '9999-12-31'",
	"TIMESTAMP": "'1678-01-01' AND '2261-12-31 23:59:59.999999'",
}

// InferTextKeys changes the type of a key column to VARCHAR if its date or timestamp type cannot hold
// some value, such as the year 9999 that marks the current rows of a history. A key cannot become null,
// so those rows would be skipped.
//
// It reads only both ends of the key's index. finds runs a query, and reports whether it has succeeded
// with a row. quote quotes a name.
func InferTextKeys(
	ctx context.Context, tables []descriptor.SourceTable, quote func(string) string,
	finds func(ctx context.Context, sql string) bool,
) {
	ctx, cancel := osclock.WithTimeout(ctx, sampleTime)
	defer cancel()
	join := func(names []string, separator string) string {
		var quoted []string
		for _, name := range names {
			quoted = append(quoted, quote(name))
		}
		return strings.Join(quoted, separator)
	}
	for _, t := range tables {
		for i, c := range t.Columns {
			if timeRanges[c.Type] == "" || !slices.Contains(t.Key, c.Name) || t.Skipped != "" || ctx.Err() != nil {
				continue
			}
			sample := func(direction string) bool {
				rows := fmt.Sprintf("SELECT %s FROM %s ORDER BY %s%s LIMIT %d", quote(c.Name),
					join(descriptor.SplitTableName(t.Source), "."), join(t.Key, direction+", "), direction, sampledKeys)
				return finds(ctx, fmt.Sprintf("SELECT 1 FROM (%s) AS sampled WHERE %s NOT BETWEEN %s LIMIT 1",
					rows, quote(c.Name), timeRanges[c.Type]))
			}
			if sample(" DESC") || sample(" ASC") {
				t.Columns[i].Type = "VARCHAR"
			}
		}
	}
}
