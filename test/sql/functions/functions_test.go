// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestWritten(t *testing.T) {
	for _, path := range nodes.Must(filepath.Glob("testdata/*.sql")) {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".sql"), func(t *testing.T) {
			compare(t, expand(t, readLines(t, path)))
		})
	}
}

// parameterValues has the placeholders for the classes of parameters. A type has the one of its name.
var parameterValues = map[string][]string{
	"ANY":      {"$integer", "$varchar", "$double", "$integers"},
	"NUMBER":   {"$integer", "$decimal", "$double", "$real"},
	"INTEGER":  {"$bigint", "$tinyint", "$ubigint"},
	"BINARY":   {"$varchar", "$blob"},
	"LIST":     {"$integers", "$varchars", "$doubles", "$lists"},
	"TEMPORAL": {"$timestamp", "$date", "$time", "$interval"},
	"LAMBDA":   {"lambda x: x IS NULL"},
	"JSON":     {"$json::JSON"},
	"BIGINT":   {"$integer"}, // which is small enough to be a length
}

// callsOf returns templates that call an overload with each number and kind of arguments.
func callsOf(o *scalar.Overload, domains map[string][]string) (calls []string) {
	parameters := o.Parameters
	if o.Variadic {
		parameters = append(slices.Clip(parameters), parameters[len(parameters)-1])
	}
	for variant := range len(parameterValues["ANY"]) {
		var args []string
		for i, p := range parameters {
			switch values := parameterValues[p.Type]; {
			case (p.Type == "VARCHAR" || p.Type == "ANY" || p.Type == "INTERVAL") && domains["$"+p.Name] != nil:
				args = append(args, "$"+p.Name)
			case values != nil:
				args = append(args, values[variant%len(values)])
			default:
				args = append(args, "$"+strings.ToLower(p.Type))
			}
			if i+1 >= len(o.Parameters) || parameters[i+1].Optional {
				calls = append(calls, o.Names[0]+"("+strings.Join(args, ", ")+")")
			}
		}
	}
	slices.Sort(calls)
	return slices.Compact(calls)
}

func TestEveryFunction(t *testing.T) {
	known := askDuckDB[[]duckFunction](t, "functions", nil)
	domains, calls := readDomains(t), map[string][]string{}
	for _, o := range scalar.Overloads() {
		if !strings.Contains(o.Topic, "Flink") && slices.ContainsFunc(known, func(f duckFunction) bool { return f.Name == o.Names[0] }) {
			calls[o.Topic] = append(calls[o.Topic], callsOf(o, domains)...)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(calls)) {
		// Some arguments must be constants, and a class admits more types than some functions take.
		t.Run(topic, func(t *testing.T) { compare(t, expand(t, calls[topic]), fault.SQLType, fault.SQLUnsupported) })
	}
}

// TestNullArguments passes the literal NULL, which has no type, in each place of each function.
func TestNullArguments(t *testing.T) {
	domains := readDomains(t)
	var calls []string
	for _, o := range scalar.Overloads() {
		for _, template := range callsOf(o, domains) {
			names := placeholder.FindAllString(template, -1)
			for place := range len(names) + 1 { // the last stands for all
				calls = append(calls, fill(template, func(i int) string {
					if i == place || place == len(names) {
						return "NULL"
					}
					return domains[names[i]][2]
				}))
			}
		}
	}
	slices.Sort(calls)
	compare(t, expand(t, slices.Compact(calls)), fault.SQLName, fault.SQLType, fault.SQLUnsupported)
}

func TestEveryCast(t *testing.T) {
	const sources = "boolean tinyint bigint ubigint real double decimal wide_decimal varchar spelling blob " +
		"date time timestamp interval"
	const targets = "BOOLEAN TINYINT SMALLINT BIGINT UTINYINT UBIGINT REAL DOUBLE DECIMAL(3,3) DECIMAL(9,2) " +
		"DECIMAL(38,10) VARCHAR BLOB UUID JSON DATE TIME TIMESTAMP INTERVAL"
	var casts []string
	for source := range strings.FieldsSeq(sources) {
		for target := range strings.FieldsSeq(targets) {
			casts = append(casts, "CAST($"+source+" AS "+target+")", "TRY_CAST($"+source+" AS "+target+")")
		}
	}
	compare(t, expand(t, casts))
}

func TestEveryOperator(t *testing.T) {
	const numbers = "$tinyint $bigint $ubigint $real $double $decimal $wide_decimal 2 0.5"
	var expressions []string
	for x := range strings.FieldsSeq(numbers) {
		for y := range strings.FieldsSeq(numbers) {
			for op := range strings.FieldsSeq("+ - * / // % = != < <= > >=") {
				expressions = append(expressions, x+" "+op+" "+y)
			}
		}
	}
	compare(t, expand(t, expressions))
}

func TestManualExamples(t *testing.T) {
	var probes []probe
	for _, o := range scalar.Overloads() {
		p := constantProbe(o.Example)
		probes = append(probes, p)
		if got := evaluate(t, p)[0]; got.Text == nil || *got.Text != "true" {
			t.Errorf("%s is %v", o.Example, got)
		}
	}
	t.Run("DuckDB", func(t *testing.T) { compare(t, probes) })
}

// A duckFunction is an entry of duckdb_functions().
type duckFunction struct {
	Name string
	// Examples is empty unless it is a deterministic scalar function.
	Examples []string
}

func TestDuckDBExamples(t *testing.T) {
	var probes []probe
	for _, f := range askDuckDB[[]duckFunction](t, "functions", nil) {
		for _, example := range f.Examples {
			probes = append(probes, constantProbe(example))
		}
	}
	compare(t, probes, fault.SQLUnsupported)
}
