// SPDX-License-Identifier: Apache-2.0

package sqlscript

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// summarySuffix closes the text of summaryPrefix.
const summarySuffix = ")), UNNEST(summaries) WITH ORDINALITY AS u(summary, place) ORDER BY place"

// summaryPrefix returns the text that precedes the query of SUMMARIZE. It aggregates all rows into
// a list with a struct for each column, which summarySuffix expands into rows.
func (p *Program) summaryPrefix() string {
	var summaries []string
	for i, column := range p.resultColumns() {
		t := column.Type
		isNumber := t.IsScalar() && (t.Scalar.Integer() || t.Scalar.Float() || t.Scalar == types.Decimal)
		hasMean := isNumber || t.IsScalar() && (t.Scalar == types.Date || t.Scalar == types.Time || t.Scalar == types.Datetime)
		textIf := func(applies bool, value string) string {
			if !applies {
				value = "NULL"
			}
			return "CAST(" + value + " AS VARCHAR)"
		}
		statistics := strings.Join([]string{
			"'min': min(#)::VARCHAR",
			"'max': max(#)::VARCHAR",
			"'approx_unique': approx_count_distinct(#)",
			"'avg': " + textIf(hasMean, "avg(#)"),
			"'std': " + textIf(isNumber, "stddev(#)"),
			"'q25': " + textIf(hasMean, "approx_quantile(#, 0.25)"),
			"'q50': " + textIf(hasMean, "approx_quantile(#, 0.5)"),
			"'q75': " + textIf(hasMean, "approx_quantile(#, 0.75)"),
			"'count': count(*)",
			"'null_percentage': (100 - 100 * count(#) / nullif(count(*), 0))::DECIMAL(9,2)",
		}, ", ")
		summaries = append(summaries, fmt.Sprintf("{'column_name': %s, 'column_type': %s, %s}",
			stringLiteral(column.SQLName()), stringLiteral(scalar.TypeName(t)),
			strings.ReplaceAll(statistics, "#", fmt.Sprint("#", i+1))))
	}
	return "SELECT summary.* FROM (SELECT [" + strings.Join(summaries, ", ") + "] AS summaries FROM ("
}

func stringLiteral(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
