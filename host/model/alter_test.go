// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/print"
)

const alterBase = `
CREATE SCHEMA s (id I64, key STRING);
CREATE SCHEMA free (a I64, b STRING OPTIONAL SENSITIVE);
CREATE SCHEMA k (key STRING);
CREATE WIRE JSON SCHEMA w MODE LOOSE (id INTEGER, key STRING);
CREATE WIRE JSON SCHEMA free MODE STRICT (Aa INTEGER, b STRING OPTIONAL);
CREATE CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA s;
CREATE BRANCH by_key SCHEMA k TTL 1h;
CREATE CLIENT files TYPE FILE CONFIG {'root' = '.', 'max_line_bytes' = '4096'};
CREATE CLIENT other TYPE FILE CONFIG {'root' = 'other'};
CREATE RELAY a SCHEMA s UNBRANCHED;
CREATE RELAY b SCHEMA s UNBRANCHED;
CREATE RELAY spare SCHEMA s UNBRANCHED;
CREATE RELAY keyed SCHEMA s BRANCHED BY by_key;
CREATE INGESTOR i FROM FILE files PATH 'in' DECODE JSON TIMESTAMP NOW TO a;
CREATE JUNCTION j FROM a WHERE id > 0 FILTER WHERE 1.5 > 1.0 TO b INHERIT id, key FLUSH EACH 1s MAX BATCH SIZE 1MiB;
CREATE REINGESTOR r FROM b TO keyed;
CREATE EMITTER e FROM b TO FILE files PATH 'out' ENCODE JSON;
`

func (d *domain) texts() (texts []string) {
	for _, def := range d.defs {
		texts = append(texts, print.Statement(def))
	}
	slices.Sort(texts)
	return texts
}

// Each ALTER must store exactly what the program stores with old replaced by new.
//
// req: R-017 half: materialized state, which TestAlterOfStatefulOperators has
// req: R-021
func TestAlterEqualsCreate(t *testing.T) {
	const dynamic, entity, whole = model.LevelDynamic, model.LevelEntityPause, model.LevelDomainPause
	const route = "TO b INHERIT id, key FLUSH EACH 1s MAX BATCH SIZE 1MiB"
	for _, c := range []struct {
		alter, old, new string
		level           model.Level
	}{
		{"SCHEMA free ADD FIELD c F32 OPTIONAL, DROP FIELD b", "b STRING OPTIONAL SENSITIVE", "c F32 OPTIONAL", whole},
		{"SCHEMA free RENAME FIELD A TO z, ALTER FIELD z SET TYPE F64", "(a I64", "(z F64", whole},
		{"SCHEMA free ALTER FIELD a SET OPTIONAL, ALTER FIELD a SET SENSITIVE", "(a I64", "(a I64 OPTIONAL SENSITIVE", whole},
		{"SCHEMA free ALTER FIELD b DROP OPTIONAL, ALTER FIELD b DROP SENSITIVE", " OPTIONAL SENSITIVE", "", whole},
		{"WIRE JSON SCHEMA free RENAME FIELD Aa TO aA, MODE LOOSE", "STRICT (Aa", "LOOSE (aA", whole},
		{"WIRE JSON SCHEMA free DROP FIELD b, ADD FIELD C JSON", "b STRING OPTIONAL)", "C JSON)", whole},
		{"WIRE JSON SCHEMA free ALTER FIELD b SET TYPE NUMBER, ALTER FIELD b DROP OPTIONAL", "STRING OPTIONAL)", "NUMBER)", whole},
		{"RELAY spare SET CAPACITY 7", "spare SCHEMA s UNBRANCHED", "spare SCHEMA s UNBRANCHED CAPACITY 7", dynamic},
		{"RELAY spare SET SCHEMA k", "spare SCHEMA s", "spare SCHEMA k", whole},
		{"RELAY spare SET BRANCHED BY by_key", "spare SCHEMA s UNBRANCHED", "spare SCHEMA s BRANCHED BY by_key", whole},
		{"RELAY keyed SET UNBRANCHED; ALTER REINGESTOR r REPLACE ROUTE TO keyed", "BRANCHED BY by_key", "UNBRANCHED", whole},
		{"INGESTOR i SET FROM FILE 'x' FOLLOW, SET QUIESCE SUSPEND", "files PATH 'in'", "'x' FOLLOW", entity},
		{"INGESTOR i SET DECODE USING c, DROP TIMESTAMP", "JSON TIMESTAMP NOW", "USING c", entity},
		{"INGESTOR i SET FILTER WHERE id > 1", "NOW", "NOW FILTER WHERE id > 1", entity},
		{"INGESTOR i ADD ROUTE TO keyed, SET GENERAL ERROR IGNORE", "TO a;", "TO a TO keyed ON GENERAL ERROR IGNORE;", entity},
		{"JUNCTION j ALTER FROM a SET WHERE id > 5", "id > 0", "id > 5", dynamic},
		{"JUNCTION j ALTER FROM a DROP WHERE, DROP FILTER WHERE", "WHERE id > 0 FILTER WHERE 1.5 > 1.0", "", dynamic},
		{"JUNCTION j ADD FROM spare WHERE id > 0, DROP FROM a", "j FROM a", "j FROM spare", entity},
		{"JUNCTION j SET DETACHED", "JUNCTION", "DETACHED JUNCTION", entity},
		{"JUNCTION j ADD ROUTE TO spare INHERIT id, key, DROP ROUTE TO b", route, "TO spare INHERIT id, key", entity},
		{
			"JUNCTION j REPLACE ROUTE TO b SET id = 1, key = concat('a', replace(input.key, 'b', 'c')), SET UNBRANCHED",
			route, "TO b SET id = 1, key = concat('a', replace(input.key, 'b', 'c'))", dynamic,
		},
		{"REINGESTOR r SET FILTER WHERE id > 1", "TO keyed", "FILTER WHERE id > 1 TO keyed", entity},
		{"EMITTER e SET FLUSH EACH 1s MAX BATCH SIZE 1KiB", "ENCODE JSON", "ENCODE JSON FLUSH EACH 1s MAX BATCH SIZE 1KiB", dynamic},
		{"EMITTER e ALTER FROM b SET WHERE id > 1", "e FROM b", "e FROM b WHERE id > 1", entity},
		{"EMITTER e ADD FROM keyed", "e FROM b", "e FROM b, keyed", whole},
		{"EMITTER e SET TO FILE 'y' ENCODE JSON", "files PATH 'out'", "'y'", entity},
		{"EMITTER e SET CLIENT other", "files PATH 'out'", "other PATH 'out'", entity},
		{"EMITTER e SET MODE ACK RETRY POLICY BACKOFF 1s MAX 2s", "'out'", "'out' RETRY POLICY BACKOFF 1s MAX 2s", entity},
		{"EMITTER e DROP ENCODE, SET ENCODE USING c", "ENCODE JSON", "ENCODE USING c", entity},
	} {
		t.Run(c.alter, func(t *testing.T) {
			d := newDomain(t, alterBase)
			before := d.texts()
			change, bad := model.Check("farm", d.list(), nspltest.Parse[ast.Statement](t, "ALTER "+c.alter))
			if len(bad) > 0 {
				t.Fatal(bad)
			}
			if !slices.Equal(d.texts(), before) {
				t.Error("the check modified a stored definition")
			}
			d.apply(change)
			want := newDomain(t, strings.Replace(alterBase, c.old, c.new, 1)).texts()
			if got := d.texts(); !slices.Equal(got, want) || slices.Equal(got, before) {
				t.Errorf("got  %q\nwant %q", got, want)
			}
			if change.Level(true) != c.level || change.Level(false) != dynamic {
				t.Errorf("level %s, want %s", change.Level(true), c.level)
			}
		})
	}
}

// req: R-019
func TestAlterErrors(t *testing.T) {
	d := newDomain(t, alterBase)
	for _, c := range []struct{ alter, at, message string }{
		{"SCHEMA free ADD FIELD A I64, DROP FIELD a", "ADD FIELD A I64", "already has the field a"},
		{"SCHEMA free RENAME FIELD a TO b", "RENAME FIELD a TO b", "already has the field b"},
		{"SCHEMA free DROP FIELD a, DROP FIELD b, ADD FIELD c I64", "DROP FIELD b", "only one"},
		{"WIRE JSON SCHEMA free ALTER FIELD z SET OPTIONAL", "ALTER FIELD z SET OPTIONAL", "has no field z"},
		{"SCHEMA s ADD FIELD extra I64", "s", "CODEC c"},
		{"SCHEMA s ALTER FIELD id SET SENSITIVE", "s", "EMITTER e"},
		{"SCHEMA s RENAME FIELD id TO n", "s", "JUNCTION j"}, // through relay a
		{"RELAY keyed SET UNBRANCHED", "keyed", "REINGESTOR r"},
		{"RELAY spare SET SCHEMA nope", "nope", "SCHEMA nope"},
		{"JUNCTION nope SET DETACHED", "nope", "JUNCTION nope"},
		{"JUNCTION j ADD FROM a", "ADD FROM a", "already has the input a"},
		{"JUNCTION j DROP FROM a", "DROP FROM a", "only one"},
		{"JUNCTION j DROP ROUTE TO b", "DROP ROUTE TO b", "only one"},
		{"JUNCTION j REPLACE ROUTE TO spare", "REPLACE ROUTE TO spare", "has no route to spare"},
		{"JUNCTION j ADD ROUTE TO b, DROP ROUTE TO b", "DROP ROUTE TO b", "ambiguous"},
		{"JUNCTION j SET DETACHED, SET FILTER WHERE idd > 1", "idd", "idd"},
		{"REINGESTOR r DROP FILTER WHERE", "DROP FILTER WHERE", "has no FILTER WHERE"},
		{"REINGESTOR r ALTER FROM b DROP WHERE", "ALTER FROM b DROP WHERE", "has no WHERE"},
		{"INGESTOR i DROP TIMESTAMP", "i", "PACED"},
		{"EMITTER e DROP ENCODE", "DROP ENCODE", "needs an encoding"},
		{"EMITTER e SET MODE NO_ACK", "SET MODE NO_ACK", "no MODE NO_ACK"},
		{"EMITTER e SET TO STDOUT ENCODE JSON, SET CLIENT files", "SET CLIENT files", "takes no client"},
	} {
		text := "ALTER " + c.alter
		_, whole := model.Check("farm", d.list(), nspltest.Parse[ast.Statement](t, text), model.Paced(true))
		// A server checks incrementally, and so has to find the dependents of each change.
		_, incremental := model.CheckChanges(catalog.New("farm", d.list()), nspltest.Parse[ast.Statement](t, text), model.Paced(true))
		for check, bad := range map[string]fault.Diagnostics{"Check": whole, "CheckChanges": incremental} {
			if !slices.ContainsFunc(bad, func(f fault.Diagnostic) bool {
				return strings.Contains(f.Message, c.message) && text[f.Span.Offset:f.Span.End()] == c.at
			}) {
				t.Errorf("%s of %s: got %#v, want %q at %q", check, text, bad, c.message, c.at)
			}
		}
	}
}

func TestSpellingIsNotAChange(t *testing.T) {
	base := newDomain(t, alterBase)
	for _, c := range []struct {
		old, new string
		same     bool
	}{
		{"TTL 1h", "TTL 60m", true},
		{"TTL 1h", "TTL 61m", false},
		{"TTL 1h", "TTL NONE", false},
		{"1MiB", "1024KiB", true},
		{"1MiB", "1000KiB", false},
		{"'root' = '.', 'max_line_bytes' = '4096'", "'max_line_bytes' = 4096, 'root' = '.'", true},
		{"'4096'", "'4097'", false},
		{"FILE files PATH 'in'", "PLUGIN files OPTIONS {'path' = 'in'}", true},
		{"PATH 'in'", "PATH 'in' FOLLOW", false},
		{"PATH 'in'", "PATH 'in' ACK TIMEOUT 30000ms", true},
		{"INHERIT id, key", "INHERIT key, id", true},
		{"1.5 > 1.0", "(1.50) > 1.0", true},
		{"1.5 > 1.0", "1.6 > 1.0", false},
		{"(id I64, key STRING)", "(key STRING, id I64)", false},
	} {
		same := maps.EqualFunc(base.defs, newDomain(t, strings.Replace(alterBase, c.old, c.new, 1)).defs, astutil.Equivalent)
		if same != c.same {
			t.Errorf("%s for %s: equivalent is %v", c.new, c.old, same)
		}
	}
}
