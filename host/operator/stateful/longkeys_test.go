// SPDX-License-Identifier: Apache-2.0

package stateful_test

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/correlator"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Store format 5 has the keys of a deduplicator in table 0, with eight bytes for an integer.
func TestDeduplicatorReadsAndExpiresLongKeys(t *testing.T) {
	h, w := harness(t, chainText("dedup"), 1)
	writer, key := &origin.Writer{Stream: 7}, w.Key("r0", "1")
	h.Op.View(h.Op.PartOf(key), func(s keyed.State) {
		for id := uint64(1); id <= 2; id++ {
			s.Put(s.Open(key), 0, binary.BigEndian.AppendUint64([]byte{1}, 1<<63|id), make([]byte, 8))
		}
	})
	h.Feed(0, from(writer, 0, item(1, 1, 10, 0)), from(writer, 1, item(1, 3, 11, 0)))
	h.Restart(2)
	h.Feed(0, from(writer, 2, item(1, 1, 12, 0)))
	wantRows(t, h.Take("r1"), "1 3|11")
	if h.Op.Observe().Keys != 3 {
		t.Errorf("%d keys, want 3", h.Op.Observe().Keys)
	}
	h.SetNow(1e8 * second)
	if h.Op.Observe().Keys != 0 {
		t.Errorf("%d keys have not expired", h.Op.Observe().Keys)
	}
}

// One step removes a limited number of keys, and must ask for the next if either table has more.
func TestDeduplicatorExpiresMoreKeysThanOneStepRemoves(t *testing.T) {
	for table := range keyed.Table(2) {
		h, w := harness(t, chainText("dedup"), 1)
		key := w.Key("r0", "1")
		h.Op.View(h.Op.PartOf(key), func(s keyed.State) {
			for id := range uint64(100_000) {
				s.Put(s.Open(key), table, binary.BigEndian.AppendUint64(nil, id), make([]byte, 8))
			}
		})
		h.Feed(0, item(1, 1, 10, 0))
		wantRows(t, h.Take("r1"), "1 1|10")
		h.SetNow(1e8 * second)
		if h.Op.Observe().Keys != 0 {
			t.Errorf("table %d: %d keys have not expired", table, h.Op.Observe().Keys)
		}
	}
}

func TestLongKeysMatchAfterARestart(t *testing.T) {
	const relays = `CREATE SCHEMA s (t STRING); CREATE SCHEMA z (n I64); CREATE BRANCH b SCHEMA s TTL 1h;
		CREATE RELAY r SCHEMA s BRANCHED BY b; CREATE RELAY q SCHEMA s BRANCHED BY b; CREATE RELAY o SCHEMA z BRANCHED BY b;`
	long := strings.Repeat("a", 10*keyed.LongKeyBytes)
	row := func(suffix string) statefultest.Row {
		return statefultest.Row{Key: []string{long}, Values: long + suffix}
	}
	for _, c := range []struct {
		name, definition string
		// second is the input of the second rows. before and after count the results of the first and second.
		second, before, after int
	}{
		{"deduplicator", "DEDUPLICATOR o0 FROM r DEDUPLICATE ON t MAX TIME 1m TO o SET n = 1", 0, 2, 1},
		{"correlator", `CORRELATOR o0 LEFT FROM r RIGHT FROM q CORRELATE WHERE left.t = right.t
			MATCH EARLIEST MAX TIME 1m ON CORRELATION TIMEOUT DROP, DROP TO o SET n = 1`, 1, 0, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := nodetest.New(t, relays+"CREATE "+c.definition+";", 1)
			t.Cleanup(w.Close)
			var h *statefultest.Harness
			if plan := model.Find[model.Correlator](w.Graph, "o0"); plan != nil {
				h = statefultest.New(t, w, &plan.Node, correlator.Spec(plan), 1)
			} else {
				node, spec := operatorOf(w.Graph, "o0")
				h = statefultest.New(t, w, node, spec, 1)
			}
			stats := func() (stats keyed.Stats) {
				h.Op.View(h.Op.PartOf(w.Key("r", long)), func(s keyed.State) { stats = s.(*keyed.Tables).Stats() })
				return stats
			}
			h.Feed(0, row("1"), row("2"))
			before := len(h.Take("o"))

			h.Restart(1)
			h.Feed(c.second, row("1"), row("2"), row("3"))
			if after := len(h.Take("o")); before != c.before || after != c.after {
				t.Errorf("%d and %d results, want %d and %d", before, after, c.before, c.after)
			}
			h.SetNow(1e5 * second)
			if left := stats(); left.Branches != 0 || left.Bytes > keyed.LongKeyBytes {
				t.Errorf("after the TTL, the state has %+v", left)
			}
		})
	}
}
