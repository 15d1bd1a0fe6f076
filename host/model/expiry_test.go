// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/operator/nodetest"
)

func TestExpirySources(t *testing.T) {
	const other = "CREATE INGESTOR other FROM FILE 'b.ndjson' DECODE JSON TO b;"
	const sorter = "CREATE REORDERER r FROM a BY n MAX TIME 1h TO m;"
	for _, test := range []struct {
		text, operator string
		// want has the ingestors, with "?" if their rows may wait for the operator, and then the relays.
		want string
	}{
		{other + sorter, "r", "feed / a"},
		{other + "CREATE JUNCTION j FROM a, b TO c; CREATE REORDERER r FROM c BY n MAX TIME 1h TO z;", "r", "feed other / a b c"},
		{other + sorter + "CREATE JUNCTION j FROM b USING MATERIALIZED STATE m REQUIRED SKIP TO z;", "m", "feed other / a b m"},
		{sorter + "CREATE JUNCTION j FROM a USING MATERIALIZED STATE m REQUIRED SKIP TO z;", "r", "feed / a"},
		{sorter + "CREATE JUNCTION j FROM a USING MATERIALIZED STATE m REQUIRED WAIT TO z;", "r", "feed? / a"},
	} {
		w := nodetest.New(t, feedBase+test.text, 1)
		var sources, relays []string
		for ref, feed := range w.Graph.Feeds().All() {
			if string(ref.Name) != test.operator {
				continue
			}
			for source, mayWait := range feed.ExpirySources {
				sources = append(sources, string(source.Name)+map[bool]string{true: "?"}[mayWait])
			}
			for relay := range feed.ExpiryRelays {
				relays = append(relays, string(relay))
			}
		}
		w.Close()
		slices.Sort(sources)
		slices.Sort(relays)
		if got := fmt.Sprint(strings.Join(sources, " "), " / ", strings.Join(relays, " ")); got != test.want {
			t.Errorf("%s\ngot %q, want %q", test.text, got, test.want)
		}
	}
}
