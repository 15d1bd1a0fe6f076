// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestStatements(t *testing.T) {
	skipWithoutMemoryCap(t)
	t.Parallel()
	const (
		deep   = 400_000
		relays = `CREATE SCHEMA s (id I64, t STRING OPTIONAL); CREATE RELAY r SCHEMA s UNBRANCHED;
			CREATE RELAY o SCHEMA s UNBRANCHED`
		proto = "CREATE CODEC c FROM PROTOBUF USING RESOURCE files VERSION 1 MESSAGE 'M' TO SCHEMA s"
	)
	where := func(condition string) string { return "CREATE JUNCTION j FROM r WHERE " + condition + " TO o" }
	s := newServer(t)
	for i, c := range []struct {
		name string
		// file and content are uploaded, and setup is run, before the statement.
		file, content, setup, statement string
		// want is part of the error, or empty if the statement is valid.
		want string
	}{
		{name: "parentheses", statement: where(repeat("(", deep) + "TRUE" + repeat(")", deep)), want: "200 levels"},
		{name: "negations", statement: where(repeat("NOT ", deep) + "TRUE"), want: "200 levels"},
		{name: "list literals", statement: where(repeat("[", deep)), want: "200 levels"},
		{name: "CASE", statement: where(repeat("CASE WHEN ", deep/2)), want: "200 levels"},
		{name: "constants of IN", statement: where("input.id IN (" + repeat("- ", deep) + "1)"), want: "expected a constant"},
		{name: "casts", statement: where("input.id" + repeat(" AS I64", deep/2) + " = 1"), want: "65536 terms"},
		{name: "list types", statement: "CREATE SCHEMA deep (v " + repeat("VEC<", deep), want: "8 levels"},
		{
			name: "JSON path", want: "64 steps",
			statement: "CREATE WIRE JSON SCHEMA w MODE LOOSE (id INTEGER PATH 'a" + repeat(".a", deep) + "')",
		},
		{
			name: "JAQ", want: "model.codec",
			statement: "CREATE CODEC c FROM JSON TO SCHEMA s WITH JAQ TRANSFORMATIONS ON INGESTION '" +
				repeat("[", 900_000) + "." + repeat("]", 900_000) + "'",
		},
		{name: "routes", statement: "CREATE JUNCTION j FROM r " + repeat("TO o ", deep), want: "65536 routes"},
		{
			name: "inherited fields", want: "fields together",
			setup: "CREATE SCHEMA wide (" + numbered(2000, "f# I8", ",") + ");" +
				"CREATE RELAY a SCHEMA wide UNBRANCHED; CREATE RELAY b SCHEMA wide UNBRANCHED",
			statement: "CREATE JUNCTION j FROM a " + repeat("TO b INHERIT ALL ", 10_000),
		},
		{
			name:      "regular expressions",
			statement: where(numbered(500, "regexp_like(input.t, '#"+repeat("[a-c]{1000}", 60)+"')", " OR ")),
		},
		{
			name: "histograms", want: "bytes for each window",
			statement: "CREATE WINDOW PROCESSOR w FROM r WIDTH 1 MESSAGES STEP 1 MESSAGES TO o SET id = (" +
				numbered(3000, "PERCENTILE_LINEAR_HISTOGRAM(input.id, 50, 65536, 0, 1#, '0s')", " + ") + ") AS I64",
		},
		{name: "nested messages", file: "a.proto", content: repeat("message M {", deep/4), statement: proto, want: "100 levels"},
		{name: "tokens of a .proto file", file: "a.proto", content: repeat(";", 8_000_000), statement: proto, want: "MiB that this node"},
		{
			name: "names of a .proto file", file: "a.proto", statement: proto, want: "MiB that this node",
			content: "message " + repeat("A", 500_000) + "{" + numbered(10_000, "message B# {}", "") + "}",
		},
		{
			name: "hash map", file: "t.gz", content: compressedTable(1100), want: "lookup.file",
			setup: `CREATE WIRE JSON SCHEMA w MODE LOOSE (id INTEGER, t STRING OPTIONAL);
				CREATE CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA s`,
			statement: "CREATE HASH MAP m KEY id FROM RESOURCE files VERSION 1 PATH 't.gz' DECODE USING c",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			name := fmt.Sprint("d", i)
			session := s.domain(t, name)
			session.Script(relays, c.setup)
			if c.file != "" {
				s.upload(t, name, c.file, c.content)
			}
			if c.want == "" {
				session.Do(c.statement)
			} else if out, err := session.Try(c.statement); err != nil {
				t.Fatal(err)
			} else {
				nodes.Contains(t, fmt.Sprint(out.Diagnostics), c.want)
			}
			s.requireHealthy(t)
		})
	}
	s.killAndRestart(t)
	s.requireHealthy(t)
}

// compressedTable returns a gzip file of JSON lines with a string of 1 MiB each.
func compressedTable(rows int) string {
	var file strings.Builder
	value := nodes.Gzip(repeat("a", 1<<20) + "\"}\n")
	for i := range rows {
		file.WriteString(nodes.Gzip(fmt.Sprintf(`{"id":%d,"t":"`, i)) + value)
	}
	return file.String()
}
