// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// defineKeyed copies rows with a key and a text. Rows that the sink rejects go to failures.ndjson.
func (w *topicPair) defineKeyed(config string) {
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER` + config + `};
CREATE SCHEMA keyed (n I64, k STRING OPTIONAL, pad STRING OPTIONAL);
CREATE SCHEMA failure (n I64, why STRING);
CREATE RELAY numbers SCHEMA keyed UNBRANCHED;
CREATE RELAY failures SCHEMA failure UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON TO numbers;
CREATE EMITTER drain FROM numbers TO KAFKA k TOPIC $OUT VALUES {'key' = input.k} ENCODE JSON
  ON MESSAGE ERROR SEND TO failures SET n = input.n, why = error.message;
CREATE EMITTER dead FROM failures TO FILE 'failures.ndjson' ENCODE JSON;
START;
`)
}

func (w *topicPair) failures() string {
	return w.Node.Read(w.t, "failures.ndjson")
}

// librdkafka's murmur2 partitioner is the Java client's.
func TestKeysGoToTheJavaClientsPartition(t *testing.T) {
	t.Parallel()
	w := newTopicPair(t)
	w.create(w.in, 1)
	w.create(w.out, 7)
	w.create(w.out+"-reference", 7)
	w.startNode(nodes.Options{})
	var input, reference string
	for n := range 200 {
		key := fmt.Sprint(strings.Repeat("ü", n%5), n*n)
		input += fmt.Sprintf("{\"n\":%d,\"k\":%q}\n", n, key)
		reference += key + ":x\n"
	}
	w.produce(input)
	w.kcat(reference, "-P", "-t", w.out+"-reference", "-K:", "-X", "partitioner=murmur2")
	w.defineKeyed("")
	w.expectAs("%k %p", strings.Join(w.consume(w.out+"-reference", 0, "%k %p"), "\n"))
}

// req: P-044 P-047
func TestRecordsThatKafkaRefusesFailAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ config, topic, bad, reason string }{
		"client limit": {", 'message.max.bytes' = 4000", "retention.ms=-1", `"k":"k","pad":"` + strings.Repeat("x", 5000) + `"`, "too large"},
		"topic limit":  {"", "max.message.bytes=4000", `"k":"k","pad":"` + strings.Repeat("x", 5000) + `"`, "too large"},
		"no key":       {"", "cleanup.policy=compact", `"k":null`, "compacted topic"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTopicPair(t)
			w.create(w.in, 1)
			w.create(w.out, 1, c.topic)
			w.startNode(nodes.Options{})
			var input string
			var want []string
			for n := range 600 {
				if n == 0 || n == 300 || n == 301 {
					input += fmt.Sprintf("{\"n\":%d,%s}\n", n, c.bad)
					continue
				}
				input += fmt.Sprintf("{\"n\":%d,\"k\":\"%[1]d\"}\n", n)
				want = append(want, fmt.Sprint(n))
			}
			w.produce(input)
			w.defineKeyed(c.config)
			w.awaitCommitted()
			if got := w.consume(w.out, 0, "%k"); !slices.Equal(got, want) {
				t.Errorf("the output has the keys %v", got)
			}
			if got := w.failures(); strings.Count(got, "\n") != 3 || strings.Count(got, c.reason) != 3 || strings.Contains(got, "xxx") {
				t.Errorf("the failures are\n%s", got)
			}
		})
	}
}

// req: P-051
func TestSinkWaitsForItsTopic(t *testing.T) {
	t.Parallel()
	w := newTopicPair(t)
	w.create(w.in, 1)
	w.startNode(nodes.Options{})
	w.produce(rows(1, 3))
	w.define(copyProgram{noStart: true})
	w.do("CREATE EMITTER copy FROM numbers TO FILE 'copy.ndjson' ENCODE JSON;\nSTART")
	w.AwaitMatch("EMITTER drain", "(?s)ERROR.*does not exist")
	// The other emitter is not affected, and nothing is committed.
	nodes.Poll(w.t, "the file has all rows", func() bool {
		return w.Node.Read(t, "copy.ndjson") == rows(1, 3)
	})
	if got := w.committed(0); got > 0 {
		t.Errorf("committed offset %d before the sink had confirmed anything", got)
	}
	w.create(w.out, 1)
	w.expect(rows(1, 3))
	w.awaitCommitted()

	w.recreate(w.out, 1)
	w.produce(rows(4, 5))
	w.expect(rows(4, 5))
}

func (w *topicPair) secureConfig(mechanism string) string {
	return fmt.Sprintf("'bootstrap.servers' = '%s', 'security.protocol' = 'SASL_SSL', 'ssl.ca.location' = '%s', "+
		"'sasl.mechanism' = '%s', 'sasl.username' = '%s', 'sasl.password' = '{{ secret.kafka }}'",
		w.broker.TLSAddr, w.broker.CA, mechanism, w.broker.User)
}

// defineWith is a pipeline whose source and sink have clients of their own.
func (w *topicPair) defineWith(domain, source, sink string) {
	w.CreateDomain(domain)
	w.do(`CREATE CLIENT upstream TYPE KAFKA CONFIG {` + source + `};
CREATE CLIENT downstream TYPE KAFKA CONFIG {` + sink + `};
CREATE SCHEMA numbered (n I64);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA upstream TOPIC $IN OFFSET BY $GROUP DECODE JSON TO numbers;
CREATE EMITTER drain FROM numbers TO KAFKA downstream TOPIC $OUT ENCODE JSON;
`)
}

// req: P-056
func TestTLSAndSASL(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	const wrong = "not-the-password"
	for n, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		w.produce(rows(n, n))
		w.Node.SetSecret("kafka", wrong)
		w.defineWith(fmt.Sprint("d", n), w.secureConfig(mechanism), w.secureConfig(mechanism))
		if said := w.expectRefused("START", w.broker.TLSAddr, "authentication failed"); strings.Contains(said, wrong) {
			t.Error(said)
		}
		w.Node.SetSecret("kafka", w.broker.Password)
		w.do("START")
		w.expect(rows(0, n))
		w.stop("$GROUP")
	}

	w.defineWith("untrusted", strings.Replace(w.secureConfig("PLAIN"), "'ssl.ca.location' = '"+w.broker.CA+"', ", "", 1), "$BROKER")
	w.expectRefused("START", w.broker.TLSAddr, "certificate", "ssl.ca.location")

	w.Node.SetSecret("kafka", wrong)
	w.produce(rows(3, 3))
	w.defineWith("sink", "$BROKER", w.secureConfig("SCRAM-SHA-512"))
	w.do("START")
	w.AwaitMatch("EMITTER drain", "(?s)ERROR.*authentication failed")
	w.Node.SetSecret("kafka", w.broker.Password)
	w.expect(rows(0, 3))
	if log := w.Node.Log(); strings.Contains(log, wrong) || strings.Contains(log, w.broker.Password) {
		t.Error("the log has a password")
	}
}

func TestClientCertificate(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	config := fmt.Sprintf("'bootstrap.servers' = '%s', 'security.protocol' = 'SSL', 'ssl.ca.location' = '%s'",
		w.broker.MutualTLSAddr, w.broker.CA)
	w.defineWith("anonymous", config, "$BROKER")
	// Under TLS 1.3 the rejection follows the handshake, so its form varies.
	out, err := w.Try("START")
	nodes.NoError(w.t, err)
	nodes.Poll(w.t, "the broker rejects the client", func() bool {
		return strings.Contains(fmt.Sprint(out.Diagnostics)+w.Node.Log(), "Kafka broker "+w.broker.MutualTLSAddr)
	})

	config += fmt.Sprintf(", 'ssl.certificate.location' = '%s', 'ssl.key.location' = '%s'", w.broker.CA, w.broker.Key)
	w.produce(rows(0, 2))
	w.defineWith("certified", config, config)
	w.do("START")
	w.expect(rows(0, 2))
}

// The broker gives all records of a batch the same append time.
func TestBatchSizeBoundsBatchesButNotRecords(t *testing.T) {
	t.Parallel()
	w := newTopicPair(t)
	w.create(w.in, 1)
	w.create(w.out, 1, "message.timestamp.type=LogAppendTime")
	w.startNode(nodes.Options{})
	input := nodes.Numbered(1, 500) + `{"n":501,"pad":"` + strings.Repeat("x", 5000) + `"}` + "\n"
	w.produce(input)
	w.defineKeyed(", 'batch.size' = 20, 'linger.ms' = 5")
	w.expectAs("%s", input)
	if times := slices.Compact(w.consume(w.out, 0, "%T")); len(times) < 10 {
		t.Errorf("501 records were appended in %d batches", len(times))
	}
}
