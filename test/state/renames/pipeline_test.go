// SPDX-License-Identifier: Apache-2.0

package renames

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// program has each kind of keyed state, and each affects the output. Only names of objects start with "a_".
const program = `CREATE DOMAIN d;
USE d;
CREATE SCHEMA a_event (k STRING, at DATETIME, id I64);
CREATE SCHEMA a_key (k STRING);
CREATE SCHEMA a_result (k STRING, n I64, ids I64, first I64, cut BOOL);
CREATE WIRE JSON SCHEMA a_wire MODE STRICT (k STRING, at STRING, id INTEGER);
CREATE CODEC a_codec FROM WIRE JSON SCHEMA a_wire TO SCHEMA a_event ENCODE at AS RFC3339;
CREATE UDF a_twice WITH NSPL_1 ARGS (x I64) RETURNS I64 CODE $$ x * 2 $$;
CREATE CLIENT a_files TYPE FILE CONFIG {'root' = '.'};
CREATE BRANCH a_by_key SCHEMA a_key TTL 30d;
CREATE RELAY a_events SCHEMA a_event BRANCHED BY a_by_key;
CREATE RELAY a_unique SCHEMA a_event BRANCHED BY a_by_key;
CREATE RELAY a_firsts SCHEMA a_event BRANCHED BY a_by_key WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY a_totals SCHEMA a_result BRANCHED BY a_by_key;
CREATE RELAY a_results SCHEMA a_result BRANCHED BY a_by_key;
CREATE RELAY a_pairs SCHEMA a_event BRANCHED BY a_by_key;
CREATE INGESTOR a_reader FROM FILE a_files PATH 'in*.ndjson' FOLLOW DECODE USING a_codec TIMESTAMP AT at TO a_events;
CREATE DEDUPLICATOR a_once FROM a_events DEDUPLICATE ON udf::a_twice(id) MAX TIME 1d TO a_unique;
CREATE JUNCTION a_first FROM a_unique WHERE input.id = 1 TO a_firsts;
CREATE CORRELATOR a_match LEFT FROM a_firsts RIGHT FROM a_unique WHERE right.id = 0 CORRELATE WHERE left.k = right.k
  MATCH LATEST MAX TIME 1d ON CORRELATION TIMEOUT DROP, DROP TO a_pairs SET k = left.k, at = left.at, id = left.id;
CREATE WINDOW PROCESSOR a_hourly FROM a_unique WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 1m
  TO a_totals SET k = branch.k, n = COUNT(*), ids = SUM(id), first = 0, cut = window_partial();
CREATE JUNCTION a_enrich FROM a_totals USING MATERIALIZED STATE a_firsts REQUIRED WAIT
  TO a_results INHERIT ALL SET first = relay_state.a_firsts.id;
CREATE EMITTER a_copier FROM a_events TO FILE a_files PATH 'copy.ndjson' ENCODE USING a_codec;
CREATE EMITTER a_matches FROM a_pairs TO FILE a_files PATH 'pairs.ndjson' ENCODE JSON;
CREATE EMITTER a_writer FROM a_results TO FILE a_files PATH 'out.ndjson' ENCODE JSON;
CREATE PLACEMENT a_near FROM a_enrich TO a_results PREFER COLOCATION;
START;
`

var (
	keys       = strings.Fields("p q r s t u")
	definition = regexp.MustCompile(`(?m)^CREATE ([A-Z ]+) ([a-z]_\w+)`)
)

// renamedProgram is a workspace that runs program under changing names.
type renamedProgram struct {
	*nodes.Workspace
	t      *testing.T
	text   string // the current program
	rounds int    // calls of feed
}

func newRenamedProgram(t *testing.T) *renamedProgram {
	t.Parallel()
	p := &renamedProgram{Workspace: nodes.NewWorkspace(t), t: t}
	p.text = strings.Replace(program, "'root' = '.'", "'root' = '"+p.Dir+"'", 1)
	p.Write("in.ndjson", "")
	return p
}

// edit replaces pairs of old and new text in the program.
func (p *renamedProgram) edit(pairs ...string) {
	p.text = strings.NewReplacer(pairs...).Replace(p.text)
}

// renameAll changes the prefix of every name in the program, and returns the number of names.
func (p *renamedProgram) renameAll(from, to string) int {
	p.text = regexp.MustCompile(`\b`+from+`_`).ReplaceAllString(p.text, to+"_")
	return len(definition.FindAllString(p.text, -1))
}

// expectRenames requires a plan to have n renames and to replace or lose nothing.
func (p *renamedProgram) expectRenames(n int, plan string) {
	p.t.Helper()
	if strings.Count(plan, "d: rename ") != n || regexp.MustCompile(`d: (drop|replace|reset|recount) `).MatchString(plan) {
		p.t.Fatalf("want %d renames, got\n%s", n, plan)
	}
}

// write adds a row for each key to the input.
func (p *renamedProgram) write(clock string, id int) {
	var lines []string
	for _, k := range keys {
		lines = append(lines, fmt.Sprintf(`{"k":%q,"at":"2026-03-02T%sZ","id":%d}`, k, clock, id))
	}
	p.Append("in.ndjson", lines...)
}

// addRound adds a new row and a duplicate of the first one for each key.
func (p *renamedProgram) addRound() {
	p.rounds++
	p.write("10:00:00", p.rounds)
	p.write("10:00:00", 1)
}

// feed adds a round and waits until it has been read.
func (p *renamedProgram) feed() {
	p.t.Helper()
	p.addRound()
	p.AwaitRows("copy.ndjson", len(p.Rows("in.ndjson")))
}

// finish closes the window and checks the output.
func (p *renamedProgram) finish() {
	p.t.Helper()
	p.write("13:00:00", 0)
	p.AwaitRows("out.ndjson", len(keys))
	p.AwaitRows("pairs.ndjson", len(keys))
	p.AwaitRows("copy.ndjson", len(p.Rows("in.ndjson")))
	p.check()
	described := p.Exec("d", "DESCRIBE WINDOW PROCESSOR "+regexp.MustCompile(`\w+_hourly`).FindString(p.text))
	if !strings.Contains(described, "counting: exact") {
		p.t.Errorf("the window is not exact:\n%s", described)
	}
}

func (p *renamedProgram) check() {
	p.t.Helper()
	sorted := func(name string, fields ...string) []string {
		return slices.Sorted(strings.FieldsSeq(p.Fields(name, fields...)))
	}
	var results, pairs []string
	for _, k := range keys {
		results = append(results, fmt.Sprintf("%s,%d,%d,1,false", k, p.rounds, p.rounds*(p.rounds+1)/2))
		pairs = append(pairs, k+",1")
	}
	for _, c := range []struct{ got, want []string }{
		{sorted("out.ndjson", "k", "n", "ids", "first", "cut"), results},
		{sorted("pairs.ndjson", "k", "id"), pairs},
		{sorted("copy.ndjson", "k", "id"), sorted("in.ndjson", "k", "id")},
	} {
		if !slices.Equal(c.got, c.want) {
			p.t.Errorf("got  %v\nwant %v", c.got, c.want)
		}
	}
}
