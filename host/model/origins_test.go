// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
)

const feedBase = `CREATE SCHEMA s (n I64, t DATETIME OPTIONAL);
CREATE RELAY a SCHEMA s UNBRANCHED; CREATE RELAY b SCHEMA s UNBRANCHED; CREATE RELAY c SCHEMA s UNBRANCHED;
CREATE RELAY z SCHEMA s UNBRANCHED;
CREATE RELAY m SCHEMA s UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE INGESTOR feed FROM FILE 'in.ndjson' DECODE JSON TO a;
`

func TestFeeds(t *testing.T) {
	const fromB = "CREATE DEDUPLICATOR d FROM b DEDUPLICATE ON input.n MAX TIME 1h TO z;"
	const twice = "CREATE JUNCTION j FROM a TO c TO c;"
	const stamps = "CREATE JUNCTION j FROM a TO b INHERIT n SET t = now();"
	for _, c := range []struct {
		text, reason string
		identifies   []bool
		producer     ident.Name
	}{
		{"CREATE JUNCTION j FROM a WHERE input.n > 0 TO b;" + fromB, "", []bool{true}, "feed"},
		{"CREATE JUNCTION j FROM a TO b; CREATE DEDUPLICATOR d FROM a, b DEDUPLICATE ON input.n MAX TIME 1h TO z;",
			"", []bool{true, true}, "feed"},
		{twice + "CREATE JUNCTION k FROM c TO b;" + fromB, "several paths lead from ingestor feed to relay c", []bool{false}, "feed"},
		{"CREATE JUNCTION j FROM a TO c; CREATE JUNCTION k FROM a, c TO b;" + fromB, "several paths", []bool{false}, "feed"},
		{twice + "CREATE DEDUPLICATOR e FROM c DEDUPLICATE ON input.n MAX TIME 1h TO b;" + fromB, "several paths", []bool{true}, "feed"},
		{twice + "CREATE DEDUPLICATOR e FROM c DEDUPLICATE ON input.n MAX TIME 1h TO b TO b;" + fromB, "several paths", []bool{false}, "feed"},
		{twice + "CREATE REORDERER r FROM c BY input.n MAX TIME 1s TO b;" + fromB, "several paths", []bool{true}, "r"},
		{"CREATE REORDERER r FROM a BY input.n MAX TIME 1s TO b TO b;" + fromB, "", []bool{true}, "r"},
		{"CREATE REORDERER r FROM a BY input.n MAX TIME 1s TO c; CREATE JUNCTION j FROM c TO b TO b;" + fromB,
			"several paths lead from reorderer r", []bool{false}, "r"},
		{stamps + fromB, "", []bool{true}, "feed"},
		{stamps + strings.Replace(fromB, "input.n", "input.t", 1), "of deduplicator d depends on time", []bool{true}, "feed"},
		{"CREATE JUNCTION j FROM a TO b INHERIT ALL WHERE uuid_v4() > '8';" + fromB, "of junction j depends", []bool{true}, "feed"},
		{"CREATE JUNCTION j FROM a USING MATERIALIZED STATE m REQUIRED SKIP TO b;" + fromB, "skips rows", []bool{true}, "feed"},
		{"CREATE DETACHED JUNCTION j FROM a TO b;" + fromB, "junction j is DETACHED", []bool{true}, "feed"},
		{"CREATE JUNCTION j FROM a TO c ON MESSAGE ERROR SEND TO b SET n = 1;" + fromB, "error records", []bool{false}, "feed"},
	} {
		g := nodetest.Graph(t, feedBase+c.text)
		feed := g.Feeds().At(g.Node(ident.KindDeduplicator, "d").Ref)
		if !strings.Contains(feed.Inexact, c.reason) || (feed.Inexact == "") != (c.reason == "") ||
			!slices.Equal(feed.Identifies, c.identifies) || len(feed.Producers) != 1 || feed.Producers[0].Name != c.producer {
			t.Errorf("%s\nhas the feed %+v", c.text, feed)
		}
	}
}

func TestCodecThatReadsTheClockIsNotExact(t *testing.T) {
	for program, volatile := range map[string]bool{
		`.items[] | select(.n > now - 60)`:         true,
		`def f: {n: "\(now + 1)"}; f`:              true,
		`{n: (.n | localtime | mktime)}`:           true,
		`{n: (.n | strflocaltime("%H"))}`:          true,
		`{n: .now, now: "now"} | . as $now | $now`: false,
	} {
		g := nodetest.Graph(t, feedBase+`
CREATE CODEC j FROM JSON TO SCHEMA s WITH JAQ TRANSFORMATIONS ON INGESTION '`+program+`' ON EMITTING 'now';
CREATE INGESTOR i FROM FILE 'i.ndjson' DECODE USING j TO b;
CREATE DEDUPLICATOR d FROM b DEDUPLICATE ON input.n MAX TIME 1h TO z;`)
		feed := g.Feeds().At(g.Node(ident.KindDeduplicator, "d").Ref)
		if (feed.Inexact != "") != volatile || feed.Identifies[0] == volatile {
			t.Errorf("%s\nhas the feed %+v", program, feed)
		}
	}
}

func TestDetachedBeforeAnEventTimeWindow(t *testing.T) {
	const aligned = " WIDTH 1s DURATION STEP 1s DURATION ALIGNED ALLOWED LATENESS 0s TO z SET n = COUNT(*);"
	const detached = "CREATE DETACHED JUNCTION j FROM a TO b; CREATE JUNCTION k FROM b TO c;"
	for text, rejected := range map[string]bool{
		detached + "CREATE WINDOW PROCESSOR w FROM c" + aligned:                                               true,
		"CREATE DETACHED WINDOW PROCESSOR w FROM a" + aligned:                                                 true,
		detached + "CREATE WINDOW PROCESSOR w FROM a" + aligned:                                               false,
		detached + "CREATE WINDOW PROCESSOR w FROM c WIDTH 2 MESSAGES STEP 2 MESSAGES TO z SET n = COUNT(*);": false,
	} {
		_, found := model.Build("d", nodetest.Definitions(t, feedBase+text))
		if rejected != (len(found) > 0) || rejected && found[0].Code != fault.ModelDetached {
			t.Errorf("%s\n%v", text, found)
		}
	}
}
