// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// followTopic starts a table with a key over the input topic, and a view of its total.
func followTopic(t *testing.T, policy, clauses string) *topicPair {
	w := start(t, 3)
	w.in += "-" + policy
	w.create(w.in, 3, "cleanup.policy="+policy)
	w.CreateDomain("d")
	w.do("CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};\n" + tableOverTopic(clauses) + "START")
	return w
}

func tableOverTopic(clauses string) string {
	return `CREATE TABLE t (id BIGINT PRIMARY KEY, price DECIMAL(8,2) NOT NULL, day DATE, note VARCHAR)
  FROM KAFKA k TOPIC $IN ` + clauses + `;
CREATE VIEW v AS SELECT COUNT(*) AS n, SUM(price) AS total FROM t;
`
}

// awaitRows waits until the JSON of a query has the given list of rows.
func (w *topicPair) awaitRows(query, rows string) {
	w.t.Helper()
	var got string
	defer func() {
		if w.t.Failed() {
			w.t.Log(got)
		}
	}()
	nodes.Poll(w.t, query+" returns "+rows, func() bool {
		out, _ := w.Try(query + " FORMAT JSON")
		got = out.Data
		return strings.Contains(got, "["+rows+"]")
	})
}

func TestTableOverACompactedTopic(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := followTopic(t, "compact", "OFFSET BY "+offsets+" DECODE JSON")
		var records strings.Builder
		for i := range 600 {
			fmt.Fprintf(&records, "key\xff%d|{\"id\":%[1]d,\"price\":%d}\n", i%200, i/200)
		}
		w.produce("key\xff1|malformed\n"+records.String(), "-K|")
		w.awaitRows("SELECT * FROM v", `{"n":200,"total":400.00}`)
		w.do("STOP")
		w.produce("key\xff0|\nunknown|\nkey\xff1|\nkey\xff1|{\"id\":1,\"price\":0.5}\nkey\xff2|\n", "-K|", "-Z")
		w.do("START")
		w.awaitRows("SELECT id, price FROM t WHERE id < 4 ORDER BY id", `{"id":1,"price":0.50},{"id":3,"price":2.00}`)
		w.awaitRows("SELECT * FROM v", `{"n":198,"total":394.50}`)

		// Compaction will remove the record with the id 3.
		w.produce("key\xff3|{\"id\":-3,\"price\":3}\n", "-K|")
		w.awaitRows("SELECT id FROM t WHERE id < 4 ORDER BY id", `{"id":-3},{"id":1}`)
		w.awaitRows("SELECT * FROM v", `{"n":198,"total":395.50}`)
	})
}

// Neither the offsets that a group has kept nor START AT may leave a new table without the older records.
func TestEmptyTableReadsItsWholeTopic(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := followTopic(t, "compact", "OFFSET BY "+offsets+" DECODE JSON")
		for i, change := range []string{
			"STOP;\nSTART",
			"STOP;\nSTART AT NOW",
			"DROP VIEW v;\nDROP TABLE t;\n" + tableOverTopic("OFFSET BY "+offsets+" DECODE JSON"),
		} {
			w.do(change)
			w.produce(fmt.Sprintf("%d|{\"id\":%[1]d,\"price\":1}\n", i), "-K|")
			w.awaitRows("SELECT * FROM v", fmt.Sprintf(`{"n":%d,"total":%[1]d.00}`, i+1))
		}
	})
}

func TestRowsShareARecordKeyWithoutCompaction(t *testing.T) {
	t.Parallel()
	w := followTopic(t, "delete", "OFFSET BY DOMAIN DECODE JSON")
	w.produce(`ann|{"id":1,"price":1}`+"\n"+`ann|{"id":2,"price":2}`+"\n", "-K|")
	w.awaitRows("SELECT * FROM v", `{"n":2,"total":3.00}`)
}

func TestTableOverADebeziumTopic(t *testing.T) {
	t.Parallel()
	w := followTopic(t, "compact", "OFFSET BY DOMAIN DECODE DEBEZIUM")
	w.produce(`9|{"before":null,"after":{"id":9,"price":1},"op":"r"}
t|{"op":"t"}
1|{"before":null,"after":{"id":1,"price":"1.25","day":1,"note":"kept"},"op":"c","source":{"lsn":1}}
2|{"payload":{"after":{"id":2,"price":2},"op":"c"}}
3|{"after":{"id":3,"price":3,"day":"2026-01-02","note":""},"op":"c"}
4|{"after":{"id":4},"op":"c"}
1|{"before":{"id":1},"after":{"id":5,"price":5,"day":1,"note":"__debezium_unavailable_value"},"op":"u"}
2|{"before":{"id":2,"price":null},"after":null,"op":"d"}
2|
`, "-K|", "-Z", "-p", "0")
	w.awaitRows("SELECT id, day::DATE::VARCHAR AS day, note FROM t ORDER BY id",
		`{"id":3,"day":"2026-01-02","note":""},{"id":5,"day":"1970-01-02","note":"kept"}`)
	w.awaitRows("SELECT * FROM v", `{"n":2,"total":8.00}`)
	w.AwaitMatch("TABLE t", "price is null or missing")
}

// The node is killed right after each series of inserts, updates and deletes.
func TestTableOverATopicSurvivesKills(t *testing.T) {
	for _, format := range []struct{ name, upsert, remove string }{
		{"JSON", `%d|{"id":%[1]d,"price":%d}`, `%d|`},
		{"DEBEZIUM", `%d|{"after":{"id":%[1]d,"price":%d},"op":"u"}`, `%d|{"before":{"id":%[1]d},"op":"d"}`},
	} {
		t.Run(format.name, func(t *testing.T) {
			t.Parallel()
			w := followTopic(t, "compact", "OFFSET BY DOMAIN DECODE "+format.name)
			w.do("CREATE VIEW pairs AS SELECT COUNT(*) AS n, SUM(b.price) AS total FROM t a JOIN t b ON a.id + 1 = b.id")
			random := rand.New(rand.NewPCG(soak.Seed(1), 0))
			prices := map[int]int{}
			for range 3 {
				var records strings.Builder
				for range 3000 {
					id := random.IntN(4000)
					if random.IntN(4) == 0 {
						delete(prices, id)
						fmt.Fprintf(&records, format.remove+"\n", id)
					} else {
						prices[id] = random.IntN(1000)
						fmt.Fprintf(&records, format.upsert+"\n", id, prices[id])
					}
				}
				w.produce(records.String(), "-K|", "-Z")
				w.Restart()
			}

			var total, pairs, pairTotal int
			for id, price := range prices {
				total += price
				if _, ok := prices[id-1]; ok {
					pairs++
					pairTotal += price
				}
			}
			w.Use("d")
			w.awaitRows("SELECT * FROM v", fmt.Sprintf(`{"n":%d,"total":%d.00}`, len(prices), total))
			w.awaitRows("SELECT * FROM pairs", fmt.Sprintf(`{"n":%d,"total":%d.00}`, pairs, pairTotal))
		})
	}
}

func TestTableOverDebeziumInAvro(t *testing.T) {
	t.Parallel()
	w, r := start(t, 2), newRegistry(t)
	w.confluent(r, "write_debezium", w.in)
	w.Node.SetSecret("registry", registryPassword)
	w.CreateDomain("d")
	w.do("CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, " + r.config(false) + "};\n" +
		tableOverTopic("OFFSET BY DOMAIN DECODE DEBEZIUM") + `
CREATE SCHEMA item (id I64);
CREATE WIRE AVRO SCHEMA w MODE LOOSE (id LONG);
CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA item;
CREATE TABLE flat (id BIGINT PRIMARY KEY) FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE USING c;
CREATE TABLE days (day BIGINT PRIMARY KEY) FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE DEBEZIUM;
START`)
	w.awaitRows("SELECT price, day::DATE::VARCHAR AS day FROM t ORDER BY id",
		`{"price":0.75,"day":"1970-01-04"},{"price":1.00,"day":"1970-01-05"},{"price":1.25,"day":"1970-01-06"}`)
	w.awaitRows("SELECT id FROM flat", `{"id":4}`)
	w.awaitRows("SELECT day FROM days ORDER BY day", `{"day":3},{"day":4},{"day":5}`)
	w.AwaitMatch("TABLE days", "their Kafka key has the columns")
}

// Each partition has the later change of one key, so every order of reading meets an outdated one.
func TestKeysInSeveralPartitions(t *testing.T) {
	t.Parallel()
	w := followTopic(t, "compact", "OFFSET BY DOMAIN DECODE JSON")
	w.do("STOP")
	w.produce(`1|{"id":1,"price":1}`+"\n"+`3|{"id":3,"price":1}`+"\n", "-K|", "-p", "0")
	w.produce(`1|{"id":1,"price":2}`+"\n3|\n"+`2|{"id":2,"price":1}`+"\n", "-K|", "-Z", "-p", "1")
	w.produce(`2|{"id":2,"price":2}`+"\n"+`4|{"id":4,"price":4}`+"\n", "-K|", "-p", "0")
	w.produce(`5|{"id":5,"price":50}`+"\n", "-K|", "-p", "1")
	w.do("START")
	w.awaitRows("SELECT * FROM v", `{"n":4,"total":58.00}`)
}
