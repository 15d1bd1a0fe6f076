// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func TestChangesNameTheKeyedStateThatTheyLose(t *testing.T) {
	for change, want := range map[string][]string{
		"ALTER DEDUPLICATOR d SET MAX TIME 1s":          nil,
		"ALTER DEDUPLICATOR d SET DEDUPLICATE ON key":   {"d: DEDUPLICATE ON changes"},
		"DROP REORDERER r":                              {"r: its state is deleted"},
		"ALTER SCHEMA s ADD FIELD note STRING OPTIONAL": nil,
		"ALTER SCHEMA s ALTER FIELD key SET OPTIONAL":   nil,
		"ALTER SCHEMA s ALTER FIELD small SET TYPE I64": {
			"c: the type of field small changes", "m: the type of field small changes", "r: the type of field small changes",
		},
		"DROP JUNCTION j": nil,
	} {
		var got []string
		for _, loss := range mustCheck(t, newDomain(t, statefulBase).list(), nspltest.Parse[ast.Statement](t, change)).StateLosses() {
			got = append(got, string(loss.Ref.Name)+": "+loss.Explain(true))
			if warns := loss.Explain(false) != loss.Reason; warns != (loss.Ref.Name != "d" && loss.Ref.Name != "m") {
				t.Errorf("%s in a stopped domain: %s", change, loss.Explain(false))
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s loses %q, want %q", change, got, want)
		}
	}
}

// A replaced schema has no RENAME FIELD, so renames are told from the places and types of its fields.
func TestReplacedSchemaContinuesItsFields(t *testing.T) {
	const base = `CREATE SCHEMA s (a I64, b I64, c STRING OPTIONAL);
		CREATE RELAY m SCHEMA s UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;`
	for _, c := range []struct{ fields, renamed, reset string }{
		{"a I64, x I64, c STRING OPTIONAL", "field b is renamed to x", ""},
		{"n BOOL OPTIONAL, x I64, y I64", "field a is renamed to x and keeps its stored values; field b is renamed to y", ""},
		{"c STRING OPTIONAL, b I64, a I64", "", ""},
		{"a I64, b I64, x I64 OPTIONAL", "", ""},
		{"a I64, x I64 OPTIONAL, c STRING OPTIONAL", "", ""},
		{"x I64, a I64, c STRING OPTIONAL", "", "no value for the new field x"},
		{"a I64, x I32, c STRING OPTIONAL", "", "no value for the new field x"},
		{"a I64, b I64, c STRING", "", "field c is no longer OPTIONAL"},
	} {
		change := mustCheck(t, newDomain(t, base).list(), nspltest.Parse[ast.Statement](t, "DROP SCHEMA s; CREATE SCHEMA s ("+c.fields+")"))
		note, reset := change.Puts[0].Note, ""
		for _, loss := range change.StateLosses() {
			reset += loss.Reason
		}
		matches := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if !matches(note, c.renamed) || !matches(reset, c.reset) {
			t.Errorf("%s: note %q and reset %q, want %q and %q", c.fields, note, reset, c.renamed, c.reset)
		}
	}
}

// The place and type of a field are not enough for a rename if its routes give it another value.
func TestFieldWithAnotherValueIsNotRenamed(t *testing.T) {
	const base = `CREATE SCHEMA event (user STRING, city STRING, v I64);
		CREATE SCHEMA event_key (user STRING);
		CREATE SCHEMA result (total I64);
		CREATE SCHEMA saved (total I64);
		CREATE BRANCH b SCHEMA event_key TTL NONE;
		CREATE RELAY events SCHEMA event BRANCHED BY b;
		CREATE RELAY results SCHEMA result BRANCHED BY b;
		CREATE RELAY latest SCHEMA saved BRANCHED BY b WITH MATERIALIZED STATE LAST BY TIMESTAMP;
		CREATE INGESTOR i FROM FILE 'in' DECODE JSON TO events;
		CREATE WINDOW PROCESSOR w FROM events WIDTH 9 MESSAGES STEP 9 MESSAGES TO results SET total = SUM(v);
		CREATE JUNCTION j FROM results TO latest;`
	const drops = `DROP JUNCTION j; DROP WINDOW PROCESSOR w; DROP INGESTOR i;
		DROP SCHEMA event; DROP SCHEMA event_key; DROP SCHEMA result; DROP SCHEMA saved;`
	for _, c := range []struct {
		name  string
		edits []string
		reset string
	}{
		{"renamed key", []string{"user", "login"}, ""},
		{"renamed argument and result", []string{"v I64", "x I64", "(v)", "(input.x)", "total", "amount"}, ""},
		{"renamed key with the same value", []string{
			"event_key (user", "event_key (city", "TO events", "TO events BRANCHED BY b SET city = message.user",
		}, ""},
		{"another key", []string{"event_key (user", "event_key (city"}, "latest w"},
		{"another result and its copy", []string{"total", "n", "SUM(v)", "COUNT(*)"}, "latest"},
	} {
		changes := drops
		for line := range strings.Lines(strings.NewReplacer(c.edits...).Replace(base)) {
			if !strings.Contains(line, "CREATE RELAY") && !strings.Contains(line, "CREATE BRANCH") {
				changes += line
			}
		}
		var reset []string
		for _, loss := range mustCheck(t, newDomain(t, base).list(), nspltest.Parse[ast.Statement](t, changes)).StateLosses() {
			reset = append(reset, string(loss.Ref.Name))
		}
		slices.Sort(reset)
		if got := strings.Join(reset, " "); got != c.reset {
			t.Errorf("%s resets %q, want %q", c.name, got, c.reset)
		}
	}
}
