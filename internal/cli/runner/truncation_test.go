// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/cli"
)

func TestTruncationIsReportedOnStandardError(t *testing.T) {
	src, _ := ParseSource("SELECT * FROM v")
	for _, c := range []struct{ format, text, data, out, note string }{
		{cli.FormatTable, "{}\nomitted: 50\n", "", "{}\n", "50 rows omitted"},
		{cli.FormatTable, "omitted: 1\n", "", "", "1 row omitted"},
		{cli.FormatTable, "{\"omitted: 1\":2}\n", "", "{\"omitted: 1\":2}\n", ""},
		{cli.FormatTable, "omitted: 9\n", `{"omitted":0}`, "{\n  \"omitted\": 0\n}\n", ""},
		{cli.FormatJSONL, "omitted: 9\n", `{"omitted":2}`, "", "2 rows omitted"},
	} {
		var out, notes strings.Builder
		p := Printer{Terminal: cli.Terminal{Out: &out, Err: &notes}, Format: c.format}
		err := p.Result(src, Result{Parsed: src.Statements[0], Disposition: client.Completed, Text: c.text, Data: c.data})
		if err != nil || c.format == cli.FormatTable && out.String() != c.out {
			t.Errorf("%+v: output %q, error %v", c, out.String(), err)
		}
		if !strings.Contains(notes.String(), c.note) || c.note == "" && notes.Len() > 0 {
			t.Errorf("%+v: standard error has %q", c, notes.String())
		}
	}
}

func TestTruncatedEntriesAreReported(t *testing.T) {
	var notes strings.Builder
	p := Printer{Terminal: cli.Terminal{Err: &notes}}
	r := Result{Text: "{}\nomitted: 3\n"}
	r.Parsed.Stmt = &ast.ShowMaterialized{}
	p.noteTruncation(r)
	if !strings.Contains(notes.String(), "3 rows omitted") {
		t.Errorf("standard error has %q", notes.String())
	}
}
