// SPDX-License-Identifier: Apache-2.0

package planner_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/require"
)

const connectorBase = `CREATE DOMAIN d; USE d; CREATE SCHEMA s (n I64); CREATE WIRE JSON SCHEMA w MODE STRICT (n INTEGER);
CREATE CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA s; CREATE RELAY r SCHEMA s UNBRANCHED CAPACITY 4;
CREATE CLIENT q TYPE PLUGIN 'queue' CONFIG {}; CREATE CLIENT u TYPE PLUGIN 'unknown' CONFIG {'any' = 1};`

func TestDescriptorsJudge(t *testing.T) {
	options := []descriptor.Option{{Name: "topic", Type: descriptor.TypeString, Required: true}, {Name: "size", Type: descriptor.TypeUint, Min: 1, Max: 9}}
	queue := &descriptor.Descriptor{
		Kind: "queue",
		Source: &descriptor.Source{Options: options, Modes: []descriptor.Mode{descriptor.NoAckParallel},
			Metadata: []descriptor.Column{{Name: "key", Type: descriptor.ColumnString}, {Name: "part", Type: descriptor.ColumnI64}}},
		Sink: &descriptor.Sink{Options: options, Target: []string{"topic"}},
	}
	const end = " FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG;"
	in := func(source, n string) string {
		return "CREATE INGESTOR i FROM PLUGIN " + source + " MODE NO_ACK PARALLEL ON QUIESCE SUSPEND DECODE USING c TO r SET n = " + n + " UNBRANCHED" + end
	}
	out := func(name, topic, mode string) string {
		return fmt.Sprintf("CREATE EMITTER %s FROM r TO PLUGIN q OPTIONS {'topic' = '%s'} MODE %s RETRY POLICY BACKOFF 1s MAX 1s ENCODE USING c INHERIT ALL"+end, name, topic, mode)
	}
	for text, want := range map[string]string{
		in("q OPTIONS {'topic' = 't'}", "metadata.part"):  "",
		in("q OPTIONS {'topic' = 't'}", "metadata.key"):   "STRING",
		in("q OPTIONS {'topic' = 't'}", "metadata.line"):  "line",
		in("q OPTIONS {}", "1"):                           "needs the key 'topic'",
		in("q OPTIONS {'topic' = 't', 'size' = 10}", "1"): "a whole number, 1..9",
		in("u OPTIONS {'any' = 1}", "metadata.any"):       "",
		in("u OPTIONS {'any' = 1}", "input.none"):         "none",
		out("a", "t", "ACK") + out("b", "v", "ACK"):       "",
		out("a", "t", "ACK") + out("b", "t", "ACK"):       "writes to this target already",
		out("a", "t", "NO_ACK"):                           "no MODE NO_ACK",
		out("a", "t", "ACK") + "BEGIN; DROP CLIENT q; CREATE CLIENT q TYPE FILE CONFIG {'root' = '.'}; COMMIT;": "of a FILE sink",
	} {
		statements, bad := parse.Text(connectorBase + text)
		script := planner.Script{Connectors: planner.Connectors{"queue": queue}}
		for _, s := range statements {
			script.Next(s.Stmt)
		}
		if found := script.Findings; bad != nil || (want == "") != (len(found) == 0) || want != "" && !strings.Contains(found[0].Message, want) {
			t.Errorf("%s\nwant %q, got %v %v", text, want, bad, found)
		}
	}
}

func TestReleasedClientsKeepTheirFile(t *testing.T) {
	def, err := planner.Parse("CREATE CLIENT f TYPE FILE CONFIG {'root' = '/'}", "")
	require.NoError(t, err)
	source, _ := def.(*ast.CreateClient).Terms().Side(false)
	if !source.File || descriptor.Find(source.Options, "follow") == nil || descriptor.Find(source.Options, "whole") != nil {
		t.Errorf("%+v", source)
	}
}
