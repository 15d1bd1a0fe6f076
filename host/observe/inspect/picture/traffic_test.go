// SPDX-License-Identifier: Apache-2.0

package picture

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func graphOf(t *testing.T, text string) Graph {
	all := nspltest.Parse[ast.Definition](t, text)
	return NewGraph("d", all, all)
}

const forked = `CREATE RELAY a SCHEMA s UNBRANCHED; CREATE RELAY b SCHEMA s UNBRANCHED;
	CREATE INGESTOR i FROM CLIENT SCHEMA s TO a; CREATE JUNCTION j FROM a TO b;
	CREATE EMITTER early FROM a TO CLIENT SCHEMA s;`

func TestBlockers(t *testing.T) {
	const full, atLimit = `{"capacity":1,"metrics":{"relay_buffers":[{"buffered":0},{"buffered":1}]}}`,
		`{"mode":"ACK PARALLEL MAX 100","unresolved":95}`
	received := func(total int) string {
		return fmt.Sprintf(`{"metrics":{"incoming_edges":[{"relay":"a","total":%d},{"relay":"a","total":1}]}}`, total)
	}
	const late = "CREATE EMITTER late FROM b TO CLIENT SCHEMA s"
	type described = map[string]string
	for _, c := range []struct {
		more string
		described
		want string
	}{
		{late, described{"i": `{"mode":"ACK PARALLEL MAX 100","unresolved":50}`}, ""},
		{late, described{"a": full, "b": full, "i": atLimit}, "emitter/late backpressure [relay/b junction/j relay/a ingestor/i]"},
		{late, described{"a": full, "j": received(9), "early": received(5)}, "emitter/early backpressure [relay/a ingestor/i]"},
		{late, described{"a": full, "j": received(5), "early": received(9)}, "junction/j backpressure [relay/a ingestor/i]"},
		{late, described{"a": full, "j": `{"blocked":"why"}`}, "junction/j error [relay/a ingestor/i]"},
		{late, described{"j": `{"dependencies":[{"relay":"m","waiting":2}]}`}, "junction/j error [relay/a ingestor/i]"},
		{late, described{"a": full, "early": `{"status":"ERROR","detail":"why"}`}, "emitter/early error [relay/a ingestor/i]"},
		{late, described{"i": `{"blocked":{"line":2,"reason":"why"}}`}, "ingestor/i error []"},
		{late, described{"i": atLimit}, "ingestor/i backpressure []"},
		{"", described{"i": atLimit}, "emitter/early backpressure [relay/a ingestor/i]"},
		{"", described{"b": full}, "relay/b backpressure [junction/j relay/a ingestor/i]"},
		{"", described{"i": "away", "j": "away"}, "ingestor/i unavailable []"},
	} {
		g := graphOf(t, forked+c.more)
		samples := make([]Sample, len(g.Nodes))
		for i, n := range g.Nodes {
			if text := c.described[string(n.Name)]; text == "away" {
				samples[i].Unavailable = text
			} else if samples[i].JSON = []byte(text); samples[i].Saturated(n) != (text == full || text == atLimit) {
				t.Errorf("Saturated is wrong for %s", text)
			}
		}
		var got []string
		for _, b := range g.Traffic(samples, true).Blockers {
			got = append(got, fmt.Sprint(b.Node, " ", b.Cause, " ", b.Waiting))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%v: got %q, want %q", c.described, got, c.want)
		}
	}
}

func TestLagAndWatermark(t *testing.T) {
	g := graphOf(t, "CREATE INGESTOR i FROM CLIENT SCHEMA s TO a")
	n := g.Traffic([]Sample{{JSON: []byte(`{"lag":9,"watermark":{"time":null,"held_by":"t/1"},"partitions":[
		{"partition":"t/0","lag":null},{"partition":"t/1","lag":7},{"partition":"t/2","lag":2}]}`)}}, true).Nodes["ingestor/i"]
	if *n.Lag != 9 || *n.Watermark.HeldBy != "t/1" || n.Partitions[0].Partition != "t/1" || n.Partitions[2].Lag != nil {
		t.Errorf("%+v", n)
	}
}

func TestEdgeKinds(t *testing.T) {
	text := `CREATE CORRELATOR c LEFT FROM l RIGHT FROM r CORRELATE WHERE left.n = right.n MATCH EARLIEST MAX TIME 1s
		ON CORRELATION TIMEOUT SEND TO late, DROP UNBRANCHED USING MATERIALIZED STATE m REQUIRED WAIT
		TO o SET n = left.n FLUSH IMMEDIATE ON MESSAGE ERROR SEND TO e SET n = 1;`
	for _, name := range strings.Fields("l r late m o e") {
		text += "CREATE RELAY " + name + " SCHEMA s UNBRANCHED;"
	}
	g, err := graphOf(t, text).LayOut("")
	var got []string
	for _, e := range g.Edges {
		got = append(got, e.Kind)
		if e.Points[0].X >= e.Points[len(e.Points)-1].X {
			t.Errorf("%s does not go from left to right: %v", e.ID, e.Points)
		}
	}
	if err != nil || strings.Join(got, " ") != "error timeout data data state data" {
		t.Error(got, err)
	}
}
