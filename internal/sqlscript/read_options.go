// SPDX-License-Identifier: Apache-2.0

package sqlscript

import (
	"cmp"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/scaffold"
)

// readOptions say how the files of one path are read.
type readOptions struct {
	csv         scaffold.CSVOptions
	sampleBytes int // 0 for all
}

// optionHints say what to write instead of an option or a value that is not supported.
var optionHints = map[string]string{
	"header":          "write header = true or header = false",
	"delim":           `write ',', ';', '|' or '\t'; for another, declare a CSV wire schema with DELIMITER`,
	"encoding":        "write a name such as 'utf-8' or 'windows-1252'",
	"sample_size":     "write sample_size = -1 to examine all rows",
	"nullstr":         "write nullif(column, 'N/A'), or TRY_CAST(column AS DOUBLE)",
	"dateformat":      "write strptime(column, format)::DATE",
	"timestampformat": "write strptime(column, format)",
	"names":           "name the columns in an alias, as in FROM 'a.csv' AS t(id, name)",
	"normalize_names": `put a name in double quotes, as in "Order Date"`,
	"filename":        "use CREATE TABLE with the column filename VARCHAR AS metadata.path",
}

// readOptionsOf applies the options of a call such as read_csv to those of the command. call is nil
// for a path without options.
func (p *Program) readOptionsOf(call *ast.SQLExpr) (readOptions, fault.Diagnostics) {
	o := readOptions{csv: p.options.CSV, sampleBytes: p.options.SampleBytes}
	if call == nil {
		return o, nil
	}
	for i, name := range call.Names {
		arg := call.Args[i]
		value := p.Original[arg.Span.Offset:arg.Span.End()]
		if arg.Kind == ast.SQLString {
			value = arg.Text
		}
		option := strings.ToLower(name.Text)
		if option == "sep" || option == "delimiter" {
			option = "delim"
		}
		if !o.set(option, strings.ToLower(value)) {
			written := fault.Span{Offset: name.Span.Offset, Length: arg.Span.End() - name.Span.Offset}
			return o, reject(fault.SQLUnsupported, written, "this option of "+call.Text+" is not supported",
				cmp.Or(optionHints[option], "remove it to detect the format and the types, or declare them with CREATE TABLE"))
		}
	}
	return o, nil
}

// set applies an option, and reports whether it is supported with that value.
func (o *readOptions) set(option, value string) bool {
	isTrue := value == "true" || value == "1"
	switch option {
	case "header":
		o.csv.Header = &isTrue
		return isTrue || value == "false" || value == "0"
	case "delim":
		o.csv.Delimiter = strings.ReplaceAll(value, `\t`, "\t")
		return len(o.csv.Delimiter) == 1 && strings.Contains(",;|\t", o.csv.Delimiter)
	case "encoding":
		o.csv.Encoding = value
		return o.csv.Validate() == nil
	case "sample_size":
		o.sampleBytes = 0
		return value == "-1"
	case "auto_detect", "union_by_name", "hive_partitioning": // every path is read that way
		return isTrue
	case "format":
		return value == "auto" || value == "newline_delimited" || value == "array"
	}
	return false
}
