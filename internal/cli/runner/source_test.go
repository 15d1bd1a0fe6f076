// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// pieces are valid statements, invalid statements and separators.
var pieces = []string{
	"CREATE SCHEMA s (a I64)", "CREATE SCHEMA s (a 'grüße' I64)", "LIST DOMAINS", "SHOW NOTHING", "START", "START START", "STOP ?", ";", ";;", "\n", " ",
	"-- comment ; with sign\n", "CREATE USER u WITH PASSWORD 'p'", "CREATE USER u WITH PASSWORD p", "'open", "$$ open", "\nSTOP", "\nUSE d", "ü", "", "BEGIN;",
}

// TestNumbersAgreeWithTheParser: the parser writes the number of the statement into its messages once
// there are several.
func TestNumbersAgreeWithTheParser(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 12).Draw(t, "pieces"), rapid.SampledFrom([]string{"", ";", "; ", "\n"}).Draw(t, "between"))
		_, defects := ParseSource(text)
		for _, d := range defects {
			want := fmt.Sprintf("statement %d: ", d.statement)
			if strings.HasPrefix(d.Message, "statement ") && !strings.HasPrefix(d.Message, want) || d.statement < 1 {
				t.Fatalf("%q\n%s\nis numbered %d", text, d.Message, d.statement)
			}
			if d.statement > 1 && !strings.HasPrefix(d.Message, "statement ") {
				t.Fatalf("%q\n%s\nis numbered %d", text, d.Message, d.statement)
			}
		}
	})
}

// TestTheRestOfALongListOfErrors: the parser stops after 50 errors and notes that in the last one.
func TestTheRestOfALongListOfErrors(t *testing.T) {
	_, defects := ParseSource(strings.Repeat("SHOW NOTHING;", 60))
	if n := len(defects); n != 51 || defects[49].statement != 50 || defects[50].statement != 50 {
		t.Fatal(n, defects[len(defects)-1])
	}
}

func TestJoinedCommands(t *testing.T) {
	for _, c := range []struct {
		texts []string
		lines []int // of the statements
	}{
		{[]string{"START"}, []int{1}},
		{[]string{"START", "STOP"}, []int{1, 2}},
		{[]string{"START;", "STOP;"}, []int{1, 2}},
		{[]string{"START -- until ; the end", "STOP"}, []int{1, 3}},
		{[]string{"START // until the end", "STOP"}, []int{1, 3}},
		{[]string{"START -- a\n", "STOP"}, []int{1, 3}},
		{[]string{"", "STOP", "", "START"}, []int{2, 4}},
	} {
		src, defects := ParseSource(joinCommands(c.texts))
		var got []int
		for _, p := range src.Statements {
			got = append(got, 1+strings.Count(src.Text[:p.Span.Offset], "\n"))
		}
		if len(defects) > 0 || !cmp.Equal(got, c.lines) {
			t.Errorf("%q: lines %v, want %v; %v", c.texts, got, c.lines, defects)
		}
	}
}

// FuzzSource: no input crashes the client before it sends anything, and every error can be printed.
func FuzzSource(f *testing.F) {
	for _, p := range pieces {
		f.Add(p + ";" + p)
	}
	f.Add("ALTER USER a WITH PASSWORD 'x\n\xff")
	f.Fuzz(func(t *testing.T, text string) {
		src, defects := ParseSource(text)
		for i, d := range defects {
			if src.render(d.Diagnostic) == "" || d.statement < 1 || i > 0 && d.statement < defects[i-1].statement {
				t.Fatal(d)
			}
		}
		if len(defects) == 0 {
			checkModels(src.Statements, nil, "")
		}
	})
}
