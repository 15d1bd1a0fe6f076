// SPDX-License-Identifier: Apache-2.0

package texts

import (
	"encoding/json"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/observe"
)

var quoted = regexp.MustCompile(`"(\\.|[^"\\])*"`)

func TestNoTextBendsALogLine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.OneOf(Awkward(), rapid.Just("\x7f")).Draw(t, "text")
		for _, format := range []string{"text", "json"} {
			var out strings.Builder
			log, _ := observe.NewLogger(&out, format, slog.LevelInfo)
			log.With("user", s).Warn(s, "error", errors.New(s), "file", s+"\x9b")
			line, got := out.String(), map[string]string{}
			whole := len(strings.Fields(quoted.ReplaceAllString(line, "x"))) == 6
			if format == "json" {
				whole = json.Unmarshal([]byte(line), &got) == nil && len(got) == 6 && got["error"] == s
			}
			if !whole || !Inert(line) || strings.Count(line, "\n") != 1 {
				t.Fatalf("%q", line)
			}
		}
	})
}

func TestNoTextBendsADefinition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := "$test$" + Awkward().Draw(t, "text") + "$test$"
		for _, form := range []string{
			"CREATE CLIENT c TYPE FILE CONFIG { @ = @ }",
			"CREATE WIRE JSON SCHEMA w MODE LOOSE (n INTEGER PATH @)",
			"CREATE JUNCTION j FROM a WHERE input.s = @ UNBRANCHED TO b INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG",
			"UPLOAD RESOURCE r VERSION @",
		} {
			written, bad := parse.Statement(strings.ReplaceAll(form, "@", s))
			if len(bad) > 0 {
				t.Fatal(bad)
			}
			shown := print.Statement(written)
			again, bad := parse.Text(shown)
			if len(bad) > 0 || len(again) != 1 || print.Statement(again[0].Stmt) != shown || !Inert(shown) {
				t.Fatalf("%q: %v", shown, bad)
			}
			for tok := lex.Next(shown, 0); tok.Kind != lex.EOF; tok = lex.Next(shown, tok.Span.End()) {
				if tok.Kind == lex.String && "$test$"+tok.Text+"$test$" != s {
					t.Fatalf("%q holds %q", shown, tok.Text)
				}
			}
		}
	})
}

func TestAnyBytesAreShownInert(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := Awkward().Draw(t, "text") + string(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes"))
		d := fault.At(fault.StageCheck, fault.ModelPath, fault.Span{Length: 1}, s, s)
		if line := plain.Line(s); !Inert(line+d.Render(s)) || strings.ContainsAny(line, "\t\r\n") || Inert(s) && plain.Text(s) != s {
			t.Fatalf("%q %q", line, d.Render(s))
		}
	})
}

func TestBadEscapesAreRefused(t *testing.T) {
	for _, s := range []string{`U&'\'`, `U&'\1B'`, `U&'\zzzz'`, `U&'\D800'`, `U&'\+01B'`, `U&'a`, `U&'`} {
		if tok := lex.Next(s, 0); tok.Kind != lex.Invalid {
			t.Errorf("%s is read as %q", s, tok.Text)
		}
	}
}
