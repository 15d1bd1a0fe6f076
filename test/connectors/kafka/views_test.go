// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestUpdatingViewHasKeysAndTombstones(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	events, overall := w.out+"-events", w.out+"-overall"
	w.create(events, 1)
	w.create(overall, 1)
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE TABLE t (k VARCHAR, n BIGINT) FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE JSON;
CREATE VIEW v AS SELECT k AS "Key", SUM(n) AS total FROM t GROUP BY k HAVING total > 0;
CREATE VIEW counted AS SELECT COUNT(*) AS n FROM t;
CREATE EMITTER plain FROM v TO KAFKA k TOPIC $OUT ENCODE JSON;
CREATE EMITTER events FROM v TO KAFKA k TOPIC '` + events + `' ENCODE DEBEZIUM;
CREATE EMITTER overall FROM counted TO KAFKA k TOPIC '` + overall + `' ENCODE JSON;
START;
`)
	for i, n := range []string{"1", "2", "-3"} {
		w.produce(`{"k":"a","n":` + n + "}\n")
		nodes.Poll(w.t, "the change is written", func() bool { return w.count(w.out) > i && w.count(events) > i })
	}
	records := func(topic string) string { return strings.Join(w.consume(topic, 0, "%k %S %s"), "\n") }
	nodes.Equal(t, records(w.out), `{"Key":"a"} 21 {"Key":"a","total":1}
{"Key":"a"} 21 {"Key":"a","total":3}
{"Key":"a"} -1 NULL`)
	nodes.Equal(t, records(events), `{"Key":"a"} 54 {"before":null,"after":{"Key":"a","total":1},"op":"c"}
{"Key":"a"} 71 {"before":{"Key":"a","total":1},"after":{"Key":"a","total":3},"op":"u"}
{"Key":"a"} 54 {"before":{"Key":"a","total":3},"after":null,"op":"d"}`)
	nodes.Poll(w.t, "the count has the empty key", func() bool { return strings.HasSuffix(records(overall), `{} 7 {"n":3}`) })
}
