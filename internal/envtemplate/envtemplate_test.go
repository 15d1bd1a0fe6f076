// SPDX-License-Identifier: Apache-2.0

package envtemplate

import (
	"cmp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/test/kit/texts"
)

func onlyA(value string) func(string) (string, bool) {
	return func(name string) (string, bool) { return value, name == "A" }
}

// In these statements, @ is a reference that is replaced, and # one that is not.
func TestWhereReferencesAreReplaced(t *testing.T) {
	const ref = "{{ env.A }}"
	for _, statement := range []string{
		"CREATE CLIENT c TYPE KAFKA CONFIG {'#' = '@:1,@:2', 'n' = 1, 'kept' = U&'#'} -- #",
		"CREATE INGESTOR i FROM FILE '@/in' DECODE JSON TO r WHERE input.a = '#'",
		"CREATE EMITTER e FROM r TO S3 s BUCKET '@' PREFIX '@/{{subtask}}' ENCODE JSON",
		"CREATE EMITTER e FROM r TO PLUGIN p OPTIONS {'k' = '@'} ENCODE JSON",
		"CREATE TABLE t (a BIGINT) FROM KAFKA k TOPIC '@' OFFSET BY DOMAIN DECODE JSON",
		"CREATE VIEW v AS SELECT '#' AS a FROM t",
		"CREATE CODEC c FROM PROTOBUF USING RESOURCE r VERSION 1 CONFIG {'file' = '@'} MESSAGE '#' TO SCHEMA s",
		"ALTER INGESTOR i SET FROM FILE '@'",
		"EXPLAIN ALTER EMITTER e SET TO FILE '@' ENCODE JSON",
		"CREATE USER u WITH PASSWORD '#'",
	} {
		text := strings.NewReplacer("@", ref, "#", ref).Replace(statement)
		if _, errs := parse.Text(text); len(errs) > 0 {
			t.Errorf("%s: %v", text, errs)
		}
		got, errs := Expand(text, onlyA("x\r\n"))
		want := strings.NewReplacer("@", "x", "#", ref).Replace(statement)
		if len(errs) > 0 || got.Text != want {
			t.Errorf("got %s (%v), want %s", got.Text, errs, want)
		}
	}
}

func TestErrors(t *testing.T) {
	for template, want := range map[string]string{
		"{{ env.B }}":                "variable B is not set",
		"{{ env.A }}":                "variable A is not valid UTF-8",
		"{{ ENV.A }}":                "malformed",
		"{{ env.A }":                 "malformed",
		"{{\u00a0env.A }}":           "malformed",
		"{{ env.A | default(\"\")}}": "malformed",
	} {
		text := "ALTER INGESTOR i SET FROM FILE '" + template + "'"
		got, errs := Expand(text, onlyA("\xff"))
		if len(errs) != 1 || !strings.Contains(errs[0].Message, want) || got.Text != text {
			t.Errorf("%s: got %v, want %s", template, errs, want)
		}
	}
}

func TestValuesStayText(t *testing.T) {
	syntax := rapid.SampledFrom([]string{"'", `"`, "$$", "$", `\`, "\n", "; STOP; --", "{{ env.B }}", "\x1b"})
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOf(rapid.OneOf(syntax, texts.Awkward())).Draw(t, "value")
		value := strings.ToValidUTF8(strings.Join(parts, ""), "")
		value = cmp.Or(strings.TrimRight(value, "\r\n"), value)
		expand := func(text string) ast.Statement {
			program, errs := Expand(text+";START", onlyA(value))
			statements, syntaxErrs := parse.Text(program.Text)
			if len(errs)+len(syntaxErrs) > 0 || len(statements) != 2 || optionsOf(statements[0].Stmt)[0].Value.Text != value {
				t.Fatalf("%q: %v %v", program.Text, errs, syntaxErrs)
			}
			located := program.Locate(fault.Diagnostics{{Span: statements[1].Span, Located: true}})
			if located[0].Span != (fault.Span{Offset: len(text) + 1, Length: len("START")}) {
				t.Fatalf("START is located at %v", located[0].Span)
			}
			return statements[0].Stmt
		}
		stored := expand("CREATE TABLE t (a BIGINT) FROM FILE'{{env.A}}'DECODE JSON")
		expand(Escape(print.Statement(stored)))
	})
}
