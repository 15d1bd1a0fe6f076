// SPDX-License-Identifier: Apache-2.0

package outages

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestEvictionFollowsRows compares the windows that EVICT LRU emits with those of a model that takes one row
// at a time.
func TestEvictionFollowsRows(t *testing.T) {
	t.Parallel()
	const limit = 10
	var lines, live, want []string
	counts := make(map[string]int)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 1500 {
		key := fmt.Sprint("k", random.IntN(limit+1+i%200/8))
		lines = append(lines, row(key, 0, i))
		live = append(slices.DeleteFunc(live, func(k string) bool { return k == key }), key)
		counts[key]++
		if len(live) > limit {
			want = append(want, fmt.Sprintf("%s,%d,true", live[0], counts[live[0]]))
			delete(counts, live[0])
			live = live[1:]
		}
	}
	for _, key := range live {
		want = append(want, fmt.Sprintf("%s,%d,false", key, counts[key]))
	}
	slices.Sort(want)

	const reader = "CREATE INGESTOR reader FROM FILE 'events.ndjson' "
	const decode = " DECODE JSON TIMESTAMP AT at TO "
	for name, input := range map[string]string{
		"one batch":     reader + decode + "events FLUSH EACH 200ms MAX BATCH SIZE 1MiB;",
		"small batches": reader + "MODE ACK PARALLEL MAX 23" + decode + "events;",
		"keyed later": "CREATE RELAY raw SCHEMA event UNBRANCHED;" + reader + decode + "raw;" +
			"CREATE REINGESTOR regroup FROM raw TO events;",
		"after a junction": "CREATE RELAY raw SCHEMA event BRANCHED BY by_key;" + reader + decode + "raw;" +
			"CREATE JUNCTION pass FROM raw TO events;",
	} {
		t.Run(name, func(t *testing.T) {
			p := newExpiringDomain(t)
			p.Append("events.ndjson", lines...)
			p.Run(`CREATE DOMAIN d; USE d;
				CREATE SCHEMA event (k STRING, at DATETIME, v I64);
				CREATE SCHEMA event_key (k STRING);
				CREATE SCHEMA total (k STRING, n I64, cut BOOL);
				CREATE BRANCH by_key SCHEMA event_key TTL NONE MAX INSTANCES 10 EVICT LRU;
				CREATE RELAY events SCHEMA event BRANCHED BY by_key;` + input + outputs("total", "totals") + `
				CREATE WINDOW PROCESSOR counter FROM events WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 0s
				  TO totals SET k = branch.k, n = COUNT(*), cut = window_partial();
				START;`).Must(t)
			got := slices.Sorted(strings.FieldsSeq(p.Fields("totals.ndjson", "k", "n", "cut")))
			if !slices.Equal(got, want) {
				t.Errorf("got %d windows, want %d:\n%v\n%v", len(got), len(want), got, want)
			}
		})
	}
}
