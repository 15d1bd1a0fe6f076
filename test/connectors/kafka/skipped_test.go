// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Each case counts row 1 in partition 0, stops, appends a record and commits the offset after it.
func TestAdvancedGroupIsNotExact(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		partition int32
		value     []byte
		metadata  string
		logged    string // empty if no row is skipped
	}{
		"by a tool":            {0, []byte(rows(2, 2)), "", "-0 from offset 1 to 2"},
		"by another ingestor":  {0, []byte(rows(2, 2)), "nervix", "-0 from offset 1 to 2"},
		"by a signed commit":   {0, []byte(rows(2, 2)), "nervix@other", "-0 from offset 1 to 2"},
		"in an idle partition": {1, []byte(rows(2, 2)), "", "-1 from offset 0 to 1"},
		"past a tombstone":     {0, nil, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := start(t, 2)
			w.define(copyProgram{noStart: true})
			w.Script(counter, "START")
			w.send(1, 1, 1)
			w.expect(rows(1, 1))
			w.stop("$GROUP")

			record := &kgo.Record{Topic: w.in, Partition: c.partition, Key: []byte("k"), Value: c.value}
			nodes.NoError(w.t, w.client.ProduceSync(t.Context(), record).FirstErr())
			var next kadm.Offsets
			next.Add(kadm.Offset{Topic: w.in, Partition: c.partition, At: record.Offset + 1, LeaderEpoch: -1, Metadata: c.metadata})
			nodes.Poll(w.t, "the group is advanced", func() bool {
				return w.admin.CommitAllOffsets(t.Context(), w.group, next) == nil
			})
			w.do("START")
			w.send(3, 4, 2)
			w.expect(rows(1, 1) + rows(3, 4))
			w.awaitCommitted()

			want := `"rows":3,.*its consumer group has skipped rows`
			if c.logged == "" {
				want = `"rows":3,.*"counting":"exact"`
			}
			w.AwaitMatch("WINDOW PROCESSOR total", want)
			if c.logged != "" {
				w.AwaitMatch("INGESTOR feed", c.logged)
			}
			log := w.Node.Log()
			if strings.Contains(log, "rows are skipped") != (c.logged != "") || !strings.Contains(log, c.logged) {
				t.Errorf("want %q in\n%s", c.logged, log)
			}

			w.Restart()
			w.send(5, 5, 1)
			w.AwaitMatch("WINDOW PROCESSOR total", strings.Replace(want, "3", "4", 1))
		})
	}
}

func TestSharedGroupIsNotExact(t *testing.T) {
	t.Parallel()
	w := start(t, 2)
	w.define(copyProgram{noStart: true})
	w.Script(counter, "START")
	w.awaitMembers(1)
	w.define(copyProgram{domain: "other"})
	w.awaitMembers(2)
	w.send(1, 2, 2)
	w.Use("d")
	w.Node.AwaitLog(w.t, "another consumer of group")
	w.AwaitMatch("WINDOW PROCESSOR total", `"counting":"at least once`)
}
