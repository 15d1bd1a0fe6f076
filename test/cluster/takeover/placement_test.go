// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Only n1 has the source file.
func TestRulesAndRelocationsOfARunningDomain(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	roots := map[int]string{}
	c := startCluster(t, 3, func(number int, o *nodes.Options) {
		o.Root = t.TempDir()
		roots[number] = o.Root
		o.Flags = append(o.Flags, "--failure-timeout", "4s")
	})
	input, err := os.Create(filepath.Join(roots[1], "in"))
	nodes.NoError(t, err)
	defer input.Close()
	s := c.Nodes[2].Dial()
	s.CreateDomain("d")
	s.Do(`CREATE SCHEMA item (id I64);
CREATE RELAY raw SCHEMA item UNBRANCHED;
CREATE RELAY unique SCHEMA item UNBRANCHED;
CREATE INGESTOR feed FROM FILE 'in' FOLLOW DECODE JSON TO raw;
CREATE DEDUPLICATOR once FROM raw DEDUPLICATE ON input.id MAX TIME 1h TO unique;
CREATE EMITTER out FROM unique TO FILE 'out' ENCODE JSON;
CREATE PLACEMENT apart FROM unique TO out SUGGEST SEPARATION;
START`)
	owner := func(what string) string {
		var d struct{ Owner string }
		s.Describe(what, &d)
		return d.Owner
	}
	// Each round repeats all earlier ids, which a deduplicator that lost its state would let through.
	last := 0
	flows := func(after string) {
		t.Helper()
		last++
		for id := range last {
			fmt.Fprintf(input, "{\"id\":%d}\n", id+1)
		}
		var output string
		nodes.Eventually(t, "rows flow after "+after, func() bool {
			output = ""
			for _, root := range roots {
				data, _ := os.ReadFile(filepath.Join(root, "out")) // only the emitter's owners have one
				output += string(data)
			}
			return strings.Contains(output, fmt.Sprintf(":%d}", last))
		})
		if strings.Count(output, "\n") != last && c.accidents() == 0 {
			t.Fatalf("after %s the output is\n%s", after, output)
		}
	}
	flows("START")
	if source, a, b := owner("INGESTOR feed"), owner("RELAY unique"), owner("EMITTER out"); source != "n1" || a == b {
		t.Fatalf("the source is on %s, and the separated members are on %s and %s", source, a, b)
	}

	if said := s.Refused("RELOCATE INGESTOR feed, RELAY raw ONTO NODE n2 IGNORE PREFERENCES"); !strings.Contains(said, `n2 lacks file "in"`) {
		t.Errorf("moving a source away from its file: %s", said)
	}
	var report struct {
		Level  string
		Gated  []string `json:"gated_relays"`
		HoldMS *int     `json:"hold_ms"`
		Units  []struct{ Moves bool }
	}
	data := s.Do("RELOCATE FROM DEDUPLICATOR once TO RELAY unique ONTO NODE n3 IGNORE PREFERENCES").Data
	if err := json.Unmarshal([]byte(data), &report); err != nil || report.Level != "ENTITY_PAUSE" || report.HoldMS == nil ||
		fmt.Sprint(report.Gated, report.Units) != "[raw] [{true} {true}]" || owner("DEDUPLICATOR once") != "n3" {
		t.Fatalf("RELOCATE: %s, %v", data, err)
	}
	flows("RELOCATE")

	s.Do("DRAIN NODE n3;\nUNCORDON NODE n3")
	if owner("DEDUPLICATOR once") == "n3" {
		t.Fatal("DRAIN left the deduplicator")
	}
	flows("DRAIN")

	s.Do("STOP;\nRELOCATE DEDUPLICATOR once ONTO NODE n3 IGNORE PREFERENCES;\nSTART")
	flows("a move while stopped")

	if said := s.Do("ALTER DOMAIN SET PLACEMENT REQUIRE COLOCATION").Text; !strings.Contains(said, "relocated; quiesce level: ENTITY_PAUSE") ||
		owner("DEDUPLICATOR once") != "n1" || owner("RELAY unique") != "n1" {
		t.Fatalf("the group is not with its source: %s", said)
	}
	flows("REQUIRE COLOCATION")
}

const everyKind = `CREATE SCHEMA item (k I64);
CREATE SCHEMA note (k I64, text STRING OPTIONAL);
CREATE WIRE JSON SCHEMA note_wire MODE LOOSE (k INTEGER, text STRING OPTIONAL);
CREATE CODEC note_codec FROM WIRE JSON SCHEMA note_wire TO SCHEMA note;
CREATE HASH MAP notes KEY k FROM RESOURCE tables VERSION 1 PATH 'notes' DECODE USING note_codec;
CREATE BRANCH by_k SCHEMA item TTL 1h;
CREATE RELAY latest SCHEMA item UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE RELAY questions SCHEMA item UNBRANCHED;
CREATE RELAY answers SCHEMA note UNBRANCHED;
CREATE RELAY keyed SCHEMA note BRANCHED BY by_k;
CREATE INGESTOR facts FROM FILE 'facts' FOLLOW DECODE JSON TO latest;
CREATE INGESTOR asking FROM FILE 'questions' FOLLOW DECODE JSON TO questions;
CREATE JUNCTION reader FROM questions USING MATERIALIZED STATE latest REQUIRED SKIP
  TO answers SET k = relay_state.latest.k, text = LOOKUP_HASH_MAP('notes', 0, 'text');
CREATE CORRELATOR pairs LEFT FROM latest RIGHT FROM questions
  CORRELATE WHERE left.k = right.k MATCH EARLIEST MAX TIME 1h ON CORRELATION TIMEOUT DROP, DROP
  TO answers SET k = left.k, text = 'matched';
CREATE REORDERER sorter FROM latest BY k MAX TIME 1h TO answers SET k = input.k, text = 'sorted';
CREATE GENERATOR repeater USING MATERIALIZED STATE latest EACH 200ms
  TO answers SET k = relay_state.latest.k, text = 'generated';
CREATE REINGESTOR regroup FROM answers TO keyed;
CREATE EMITTER out FROM keyed TO FILE 'out' ENCODE JSON;
START`

// Each member moves between a fact, which becomes state, and the question that needs that state.
// TestAnImpossiblePlacementMovesNothing moves windows and guests.
func TestEveryKindOfMemberMovesWithItsState(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := startCluster(t, 3, withCores, withoutFailovers)
	facts, questions, s, tables := c.share("facts"), c.share("questions"), c.dial(), t.TempDir()
	s.Do("CREATE DOMAIN d;\nUSE d;\nCREATE RESOURCE tables")
	nodes.WriteFile(t, tables+"/notes", []byte(`{"k":0,"text":"looked up"}`+"\n"))
	s.MustUpload("d", "tables", tables)
	s.Do(everyKind)
	for k, member := range []string{
		"RELAY latest", "CORRELATOR pairs", "REORDERER sorter", "GENERATOR repeater", "HASH MAP notes", "JUNCTION reader",
		"REINGESTOR regroup", "EMITTER out", "INGESTOR facts",
	} {
		fmt.Fprintf(facts, "{\"k\":%d}\n", k)
		nodes.Eventually(t, "the fact is acknowledged", func() bool { return s.Ingestor("facts").Position.Line > int64(k) })
		to := fmt.Sprint("n", 2+k%2)
		s.Do("RELOCATE " + member + " ONTO NODE " + to + " IGNORE PREFERENCES")
		fmt.Fprintf(questions, "{\"k\":%d}\n", k)
		for _, text := range []string{"looked up", "matched", "generated"} {
			line := fmt.Sprintf(`{"k":%d,"text":%q}`, k, text)
			nodes.Eventually(t, line+" comes out after the move of "+member, func() bool {
				return strings.Contains(string(nodes.ReadFile(t, c.Root+"/out")), line)
			})
		}
		var moved struct{ Owner string }
		if s.Describe(member, &moved); moved.Owner != to {
			t.Fatalf("%s is on %s, want %s", member, moved.Owner, to)
		}
		// The lines above do not pass the reorderer, which may still be restoring its state.
		nodes.Eventually(t, fmt.Sprintf("the reorderer holds %d rows after the move of %s", k+1, member), func() bool {
			var sorter struct{ State struct{ Rows int } }
			s.Describe("REORDERER sorter", &sorter)
			return sorter.State.Rows == k+1
		})
	}
}
