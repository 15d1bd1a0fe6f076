// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

// everyKind has each kind of definition and of reference. Only the names of objects start with "n_".
const everyKind = `
CREATE RESOURCE files;
CREATE SCHEMA n_event (k STRING, v I64);
CREATE SCHEMA n_key (k STRING);
CREATE WIRE JSON SCHEMA n_wire MODE LOOSE (k STRING, v INTEGER);
CREATE CODEC n_codec FROM WIRE JSON SCHEMA n_wire TO SCHEMA n_event;
CREATE BRANCH n_branch SCHEMA n_key TTL 1h;
CREATE CLIENT n_client TYPE FILE CONFIG {'root' = '/tmp'};
CREATE VHOST n_vhost example.com;
CREATE ENDPOINT n_endpoint ON n_vhost PATH '/in' TYPE HTTP;
CREATE HASH MAP n_map KEY k FROM RESOURCE files VERSION 1 PATH 'map.json' DECODE USING n_codec;
CREATE UDF n_a WITH NSPL_1 ARGS (x I64) RETURNS I64 CODE $$ x + 1 $$ TEST udf::n_a(1) = 2;
CREATE UDF n_b WITH NSPL_1 ARGS (x I64) RETURNS I64 CODE $$ UDF :: n_a(x) * udf::n_a(2) $$;
CREATE RELAY n_in SCHEMA n_event BRANCHED BY n_branch;
CREATE RELAY n_more SCHEMA n_event BRANCHED BY n_branch;
CREATE RELAY n_latest SCHEMA n_event BRANCHED BY n_branch WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY n_out SCHEMA n_event BRANCHED BY n_branch;
CREATE RELAY n_failed SCHEMA n_event BRANCHED BY n_branch;
CREATE INGESTOR n_reader FROM FILE n_client PATH 'in' DECODE USING n_codec TO n_in TO n_latest;
CREATE INGESTOR n_listener FROM ENDPOINT n_endpoint DECODE JSON TO n_more;
CREATE JUNCTION n_junction FROM n_in USING MATERIALIZED STATE n_latest REQUIRED WAIT
  TO n_out SET k = k, v = relay_state.n_latest.v ON MESSAGE ERROR SEND TO n_failed SET k = 'x', v = 0;
CREATE DEDUPLICATOR n_dedup FROM n_in DEDUPLICATE ON udf::n_b(v), lookup_hash_map('n_map', k, 'v') MAX TIME 1m TO n_out;
CREATE REORDERER n_reorder FROM n_in BY udf::n_a(v) MAX TIME 1m TO n_out;
CREATE WINDOW PROCESSOR n_window FROM n_in WIDTH 5 MESSAGES STEP 5 MESSAGES
  TO n_out SET k = branch.k, v = SUM(udf::n_a(v)) + SUM(udf::n_b(v));
CREATE CORRELATOR n_pairs LEFT FROM n_in RIGHT FROM n_more CORRELATE WHERE udf::n_a(left.v) = right.v MATCH LATEST
  MAX TIME 1m ON CORRELATION TIMEOUT DROP, DROP TO n_out SET k = left.k, v = right.v;
CREATE GENERATOR n_ticks USING MATERIALIZED STATE n_latest EACH 1s TO n_out SET k = branch.k, v = relay_state.n_latest.v;
CREATE WASM PROCESSOR n_guest FROM n_in USING RESOURCE files VERSION 1 FILE 'p.wasm' MAX FUEL 1000 MAX MEMORY 1MiB
  TO n_out ON GLOBAL ERROR LOG;
CREATE EMITTER n_writer FROM n_out TO FILE n_client PATH 'out' ENCODE USING n_codec;
CREATE PLACEMENT n_rule FROM n_reader TO n_window, n_out PREFER COLOCATION;
`

// change checks and stores a text.
func (d *domain) change(text string) *model.Candidate {
	d.t.Helper()
	c := mustCheck(d.t, d.list(), nspltest.Parse[ast.Statement](d.t, text))
	d.apply(c)
	return c
}

// storedIdentities returns all that stored state depends on, by storage name.
func storedIdentities(g *model.Graph) map[string]string {
	all := map[string]string{}
	for _, n := range g.Nodes {
		all[fmt.Sprint(n.Ref.Kind, " ", n.StorageName())] = n.State.String()
	}
	for _, r := range g.Relays {
		all["relay "+string(r.StorageName())] = r.StatePlan().State.String()
	}
	for _, w := range model.Plans[model.WASM](g) {
		all["guest"] = fmt.Sprint(w.Schemas(), w.InputName(), w.OutputNames())
	}
	all["aggregates"] = model.Plans[model.Window](g)[0].Aggregates.Signature()
	all["codec"] = g.Codecs[0].Content.String()
	all["branch"] = string(g.Branches[0].StorageName())
	return all
}

func TestRenameRewritesReferencesAndKeepsStoredIdentities(t *testing.T) {
	d, text := newDomain(t, everyKind), everyKind
	want := storedIdentities(build(t, d))
	byName := func(a, b ident.Ref) int { return strings.Compare(string(a.Name), string(b.Name)) }
	for i, ref := range slices.SortedFunc(maps.Keys(d.defs), byName) {
		if ref.Kind == ident.KindResource {
			continue
		}
		name := fmt.Sprintf("r%d", 99-i) // reverses the order of names
		c := d.change(fmt.Sprintf("ALTER %s %s RENAME TO %s", ref.Kind, ref.Name, name))
		if len(c.Renames) != 1 || c.Renames[0].From != ref || len(c.Drops)+len(c.StateLosses()) > 0 {
			t.Errorf("%v: renames %v, drops %v, losses %v", ref, c.Renames, c.Drops, c.StateLosses())
		}
		if recounts := c.SourceChanges(nil); len(recounts) > 0 {
			t.Errorf("%v: sources change: %v", ref, recounts)
		}
		if slices.ContainsFunc(c.Puts, func(p model.Put) bool { return !p.NamesOnly }) {
			t.Errorf("%v: a put changes more than names", ref)
		}
		text = regexp.MustCompile(`\b`+string(ref.Name)+`\b`).ReplaceAllString(text, name)
		if got, want := d.texts(), newDomain(t, text).texts(); !slices.Equal(got, want) {
			t.Fatalf("%v:\ngot  %q\nwant %q", ref, got, want)
		}
		if got := storedIdentities(build(t, d)); !maps.Equal(got, want) {
			t.Fatalf("%v:\ngot  %v\nwant %v", ref, got, want)
		}
	}
}

func TestRenamesInOneTransaction(t *testing.T) {
	const (
		base = `CREATE SCHEMA s (v I64); CREATE RELAY r SCHEMA s UNBRANCHED;
			CREATE INGESTOR a FROM FILE 'a' DECODE JSON TO r; CREATE INGESTOR b FROM FILE 'b' DECODE JSON TO r`
		other = " FROM FILE 'other' DECODE JSON TO r"
	)
	for _, test := range []struct{ changes, want string }{
		{"a>t; b>a; t>b", "a=b b=a"},
		{"b>c; a>b", "b=a c=b"},
		{"a>t; t>a", ""},
		{"a>a", ""},
		{"a>c; CREATE INGESTOR a" + other, "a=a~2 c=a"},
		{"a>c; DROP INGESTOR c; CREATE INGESTOR c" + other, "c=a"},
		{"a>c; DROP INGESTOR c; CREATE INGESTOR a" + other, "-a a=a~2"},
		{"DROP INGESTOR b; a>b", "-b b=a"},
		{"DROP INGESTOR b; a>b; b>c; CREATE INGESTOR b" + other, "-b b=b~2 c=a"},
		{"CREATE INGESTOR n" + other + "; n>m", "m=n"},
		{"RESET INGESTOR a; a>c", "c=a reset"},
		{"ALTER INGESTOR a RENAME TO c, SET FILTER WHERE v > 0", "c=a"},
	} {
		text := regexp.MustCompile(`(\w)>(\w)`).ReplaceAllString(test.changes, "ALTER INGESTOR $1 RENAME TO $2")
		c := newDomain(t, base).change(text)
		var got []string
		for _, ref := range c.Drops {
			got = append(got, "-"+string(ref.Name))
		}
		for _, p := range c.Puts {
			got = append(got, fmt.Sprint(p.Ref.Name, "=", p.Definition.Head().StoredAs()))
			if p.Reset {
				got = append(got, "reset")
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: got %q, want %q", test.changes, got, test.want)
		}
	}
}

func TestRenameAndEditReportsLossUnderNewName(t *testing.T) {
	c := newDomain(t, everyKind).change("ALTER DEDUPLICATOR n_dedup RENAME TO once, SET DEDUPLICATE ON v")
	if losses := c.StateLosses(); len(losses) != 1 || losses[0].Ref.Name != "once" {
		t.Errorf("losses: %v", losses)
	}
}

func TestGuestLearnsNewRelayNamesWithAnotherModule(t *testing.T) {
	d := newDomain(t, everyKind)
	for _, step := range []struct{ change, want string }{
		{"ALTER RELAY n_out RENAME TO second", "n_out"},
		{"ALTER RELAY second RENAME TO third; ALTER WASM PROCESSOR n_guest SET MAX FUEL 5", "n_out"},
		{`DROP WASM PROCESSOR n_guest; CREATE WASM PROCESSOR n_guest FROM n_in USING RESOURCE files VERSION 1
			FILE 'p.wasm' MAX FUEL 7 MAX MEMORY 1MiB TO third ON GLOBAL ERROR LOG`, "n_out"},
		{"ALTER WASM PROCESSOR n_guest SET RESOURCE files VERSION 2 FILE 'p.wasm'", "third"},
	} {
		d.change(step.change)
		if got := model.Plans[model.WASM](build(t, d))[0].OutputNames(); string(got[0]) != step.want {
			t.Errorf("after %s: got %v, want %s", step.change, got, step.want)
		}
	}
}

func TestRejectedRenames(t *testing.T) {
	d := newDomain(t, everyKind)
	for text, want := range map[string]fault.Code{
		"ALTER RELAY n_in RENAME TO n_out":                                   fault.ObjectExists,
		"ALTER RELAY missing RENAME TO x":                                    fault.ObjectUnknown,
		"ALTER RELAY n_in RENAME TO branch":                                  fault.ModelName,
		"ALTER RELAY n_in RENAME TO n_window":                                fault.ModelMember,
		"ALTER RELAY n_in RENAME TO x; CREATE JUNCTION j FROM n_in TO n_out": fault.ResolveUnknown,
	} {
		if _, faults := model.Check("farm", d.list(), nspltest.Parse[ast.Statement](t, text)); len(faults) == 0 || faults[0].Code != want {
			t.Errorf("%s: got %v, want %s", text, faults, want)
		}
	}
}
