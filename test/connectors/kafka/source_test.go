// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/connectors/kafka"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestStopAndStartRepeatNothing(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 3)
		w.produce(rows(1, 500), "-p", "0")
		w.produce(rows(501, 1000), "-p", "2")
		w.define(copyProgram{offsets: offsets + " INSTANCES 2"})
		w.expect(rows(1, 1000))
		w.awaitLag(0)
		nodes.Poll(w.t, "three partitions", func() bool { return len(w.ingestor().Partitions) == 3 })
		w.stop(offsets)
		if offsets == "$GROUP" {
			w.awaitMembers(0)
		}
		w.produce(rows(1001, 1010), "-p", "1")
		w.produce(rows(1011, 1020), "-p", "2")
		w.do("START")
		w.expect(rows(1, 1020))
	})
}

func TestModesAndCompression(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	want := ""
	for i, p := range []copyProgram{
		{offsets: "$GROUP MODE ACK SEQUENTIAL", sink: "MODE ACK SEQUENTIAL", config: "'compression.type' = 'gzip'"},
		{offsets: "$GROUP MODE NO_ACK PARALLEL", sink: "MODE NO_ACK", config: "'compression.type' = 'snappy'"},
		{offsets: "$GROUP MODE ACK PARALLEL MAX 7", sink: "MODE ACK PARALLEL MAX 3", config: "'compression.type' = 'lz4'"},
		{config: "'compression.type' = 'zstd'"},
	} {
		want += rows(50*i, 50*i+49)
		w.produce(rows(50*i, 50*i+49), "-z", []string{"zstd", "lz4", "gzip", "snappy"}[i])
		p.domain = fmt.Sprint("d", i)
		w.define(p)
		w.awaitCommitted()
		w.expect(want)
		w.do("STOP")
	}
	if got := strings.Join(w.consume(w.out, 0, "%s"), "\n") + "\n"; got != want {
		t.Errorf("the order changed:\n%s", got)
	}
}

func TestMetadataKeysAndHeaders(t *testing.T) {
	t.Parallel()
	w := newTopicPair(t)
	w.create(w.in, 2, "retention.ms=-1")
	w.create(w.out, 1)
	w.startNode(nodes.Options{})
	at := time.Date(2021, 5, 1, 12, 0, 0, 250e6, time.UTC)
	record := func(n int, key []byte, headers ...kgo.RecordHeader) *kgo.Record {
		return &kgo.Record{Topic: w.in, Partition: 1, Key: key, Value: fmt.Appendf(nil, `{"n":%d}`, n), Timestamp: at, Headers: headers}
	}
	nodes.NoError(w.t, w.client.ProduceSync(t.Context(),
		record(1, []byte("é"), kgo.RecordHeader{Key: "h", Value: []byte("first")}, kgo.RecordHeader{Key: "h", Value: []byte("second")}),
		record(2, nil), record(3, []byte{}), record(4, []byte{0xff}, kgo.RecordHeader{Key: "H", Value: []byte("other")}),
	).FirstErr())
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE SCHEMA numbered (n I64);
CREATE SCHEMA facts (n I64, topic STRING, part I32, pos I64, k STRING OPTIONAL, at DATETIME, h STRING OPTIONAL);
CREATE RELAY seen SCHEMA facts UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE JSON SCHEMA numbered TO seen INHERIT ALL
  SET topic = metadata.topic, part = metadata.partition, pos = metadata.offset, k = metadata.key, at = metadata.timestamp, h = read_header('h');
CREATE EMITTER drain FROM seen TO KAFKA k TOPIC $OUT VALUES {'key' = input.k} ENCODE JSON
  INVOKE write_header('a', 'x'), write_header('a', input.topic);
START;
`)
	want := ""
	for i, c := range []struct{ keyLength, fields string }{
		{"2", `"k":"é","at":"2021-05-01T12:00:00.250+00:00","h":"first"`},
		{"-1", `"at":"2021-05-01T12:00:00.250+00:00"`},
		{"0", `"k":"","at":"2021-05-01T12:00:00.250+00:00"`},
		{"-1", `"at":"2021-05-01T12:00:00.250+00:00"`},
	} {
		want += fmt.Sprintf(`%s a=x,a=%s {"n":%d,"topic":%[2]q,"part":1,"pos":%[4]d,%s}`+"\n", c.keyLength, w.in, i+1, i, c.fields)
	}
	w.expectAs("%K %h %s", want)
}

func TestTombstonesAreSkippedAndCommitted(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.produce("a:{\"n\":1}\na:\nb:{\"n\":2}\nb:\n", "-K:", "-Z")
	w.define(copyProgram{})
	w.expect(rows(1, 2))
	w.awaitCommitted()
	w.awaitLag(0)
	nodes.Poll(w.t, "two records are skipped", func() bool { return w.ingestor().Skipped == 2 })
}

func TestJSONWithAPrefix(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	const prefix, avro = "\x00\x00\x00\x00\x01", "\x02\n"
	w.produce(prefix + rows(1, 2) + prefix + avro + "\uFEFF" + rows(3, 3))
	w.define(copyProgram{})
	w.expect(rows(1, 3))
	w.Node.AwaitLog(w.t, "use an Avro or Protobuf codec")
}

// Each record value is one payload, with or without a line ending.
func TestCSVAndTextRecords(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.produce("1,a|2,b\n|3,\"c\nd\"\r\n|4,e\n5,f|", "-D|")
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE SCHEMA named (n I64, name STRING);
CREATE SCHEMA raw (line STRING);
CREATE RELAY names SCHEMA named UNBRANCHED;
CREATE RELAY lines SCHEMA raw UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE CSV TO names;
CREATE INGESTOR whole FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE TEXT FILTER WHERE metadata.offset = 3 TO lines;
CREATE EMITTER drain FROM names TO KAFKA k TOPIC $OUT ENCODE JSON;
CREATE EMITTER copy FROM lines TO KAFKA k TOPIC $OUT ENCODE JSON;
START;
`)
	w.expect(`{"n":1,"name":"a"}
{"n":2,"name":"b"}
{"n":3,"name":"c\nd"}
{"line":"4,e\n5,f"}`)
	w.Node.AwaitLog(w.t, "more than one row")
}

// req: P-020
func TestBadRecordsFailAlone(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.produce("a:{\"n\":1}\nb:not json\nc:\nd:{\"n\":2}\n", "-K:", "-Z")
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, 'tombstones' = 'error'};
CREATE SCHEMA numbered (n I64);
CREATE SCHEMA failure (pos I64, k STRING OPTIONAL);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE RELAY failures SCHEMA failure UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON
  TO numbers ON MESSAGE ERROR SEND TO failures SET pos = metadata.offset, k = metadata.key;
CREATE EMITTER drain FROM numbers TO KAFKA k TOPIC $OUT ENCODE JSON;
CREATE EMITTER dead FROM failures TO KAFKA k TOPIC $OUT ENCODE JSON;
START;
`)
	w.expect(rows(1, 2) + `{"pos":1,"k":"b"}` + "\n" + `{"pos":2,"k":"c"}`)
	w.awaitCommitted()
}

// A rejected record is redelivered from memory, and the offset stays below it. MAX bounds what is read
// beyond it.
//
// req: P-021 P-023
func TestCommitStopsAtARejectedRecord(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.produce(rows(1, 3) + "not json\n" + rows(4, 100))
	w.define(copyProgram{offsets: "$GROUP MODE ACK PARALLEL MAX 10", route: "ON MESSAGE ERROR LOG"})
	w.expect(rows(1, 12))
	w.awaitLag(98)
	w.produce(rows(101, 110))
	w.awaitLag(108) // also while the source has no credit
	w.expect(rows(1, 12))
	if got := w.committed(0); got != 3 {
		t.Errorf("committed offset %d, want 3", got)
	}
}

// A member that is blocked by a record loses that partition. It must resume with its other partition,
// and leave the record to the new owner.
//
// req: P-024
func TestRevokedPartitionWithdrawsItsRows(t *testing.T) {
	t.Parallel()
	for attempt := range 20 { // the assignor chooses which partition moves
		w, blocked := start(t, 2), int32(1-attempt%2)
		w.produce(rows(1, 1)+"not json\n"+rows(2, 2), "-p", fmt.Sprint(blocked))
		w.define(copyProgram{route: "ON MESSAGE ERROR LOG"})
		w.expect(rows(1, 2))
		w.define(copyProgram{domain: "successor", route: "ON MESSAGE ERROR LOG"})
		w.awaitMembers(2)
		nodes.Poll(w.t, "the successor has a partition", func() bool { return len(w.ingestor().Partitions) == 1 })
		if !strings.Contains(string(w.ingestor().Partitions[0]), fmt.Sprint(w.in, "-", blocked)) {
			w.Node.Kill()
			continue
		}
		w.Node.AwaitLog(w.t, "revoked with uncommitted records")
		w.produce(rows(3, 3), "-p", fmt.Sprint(1-blocked))
		w.expect(rows(1, 3) + rows(2, 2))
		nodes.Poll(w.t, "the first member commits again", func() bool { return w.committed(1-blocked) == 1 })
		if got := w.committed(blocked); got != 1 {
			t.Errorf("committed offset %d, want that of the bad record", got)
		}
		return
	}
	t.Fatal("the blocked partition never moved")
}

func TestOffsetPassesTransactionMarkers(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 1)
		producer := w.connect(kgo.TransactionalID(w.group), kgo.DefaultProduceTopic(w.in))
		for n, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
			nodes.NoError(w.t, producer.BeginTransaction())
			nodes.NoError(w.t, producer.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprintf(`{"n":%d}`, n))).FirstErr())
			nodes.NoError(w.t, producer.EndTransaction(t.Context(), commit))
		}
		nodes.Poll(w.t, "the last marker is written", func() bool { return w.count(w.in) == 6 })
		w.define(copyProgram{offsets: offsets})
		w.expect(rows(1, 1))
		w.awaitLag(0)
		w.stop(offsets)
		w.define(copyProgram{domain: "all", offsets: "DOMAIN", config: "'isolation.level' = 'read_uncommitted'"})
		w.expect(rows(1, 1) + rows(0, 2))
	})
}

func TestExpiredOffsetResumesAtTheOldestRecord(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 2)
		// Even with `latest`, a partition that has an offset must not skip retained records.
		w.define(copyProgram{offsets: offsets, config: "'auto.offset.reset' = 'latest'"})
		w.produce(rows(1, 2), "-p", "0")
		w.produce(rows(3, 3), "-p", "1")
		w.expect(rows(1, 3))
		w.stop(offsets)
		w.produce(rows(4, 9), "-p", "0")
		w.produce(rows(10, 12), "-p", "1")
		var before kadm.Offsets
		before.AddOffset(w.in, 0, 5, -1)
		before.AddOffset(w.in, 1, 4, -1) // nothing is left
		_, err := w.admin.DeleteRecords(t.Context(), before)
		nodes.NoError(w.t, err)
		w.do("START")
		w.expect(rows(1, 3) + rows(7, 9))
		w.Node.AwaitLog(w.t, "offsets 2 to 4 expired")
		w.Node.AwaitLog(w.t, "offsets 1 to 3 expired")
		w.AwaitMatch("INGESTOR feed", "expired before they were read")
		w.awaitLag(0)
	})
}

func TestExpiredGroupSkipsNothing(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.define(copyProgram{config: "'auto.offset.reset' = 'latest'"})
	w.awaitLag(0)
	w.send(1, 2, 1)
	w.expect(rows(1, 2))
	w.stop("$GROUP")
	w.send(3, 4, 1)
	w.deleteGroup()
	w.do("START")
	w.awaitMembers(1)
	w.awaitCommitted()
	w.expect(rows(1, 4))
}

func TestExpiredGroupIsNotCountedAgain(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.define(copyProgram{noStart: true})
	w.Script(counter, "START")
	w.send(1, 2, 1)
	w.expect(rows(1, 2))
	w.stop("$GROUP")
	w.send(3, 4, 1)
	w.deleteGroup()
	w.do("START")
	w.awaitCommitted()
	w.expect(rows(1, 4))
	w.AwaitMatch("WINDOW PROCESSOR total", `"rows":4,.*"counting":"exact"`)
}

// Without a stateful operator, the user may have meant to read the topic again.
func TestExpiredGroupOfAStatelessPipelineIsReported(t *testing.T) {
	t.Parallel()
	w := start(t, 2)
	w.define(copyProgram{})
	w.send(1, 2, 1)
	w.expect(rows(1, 2))
	w.stop("$GROUP")
	w.deleteGroup()
	w.do("START")
	w.expect(rows(1, 2) + rows(1, 2))
	w.AwaitMatch("INGESTOR feed", "1 of 2 partitions are read again")
}

// After a long stop, retention removes the records as well as the group's offsets.
func TestExpiredGroupWithExpiredRecordsIsAGap(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.define(copyProgram{})
	w.send(1, 2, 1)
	w.expect(rows(1, 2))
	w.stop("$GROUP")
	w.send(3, 5, 1)
	w.deleteGroup()
	var before kadm.Offsets
	before.AddOffset(w.in, 0, 4, -1)
	_, err := w.admin.DeleteRecords(t.Context(), before)
	nodes.NoError(t, err)
	w.do("START")
	w.expect(rows(1, 2) + rows(5, 5))
	w.AwaitMatch("INGESTOR feed", "offsets 2 to 3 have expired")
	if strings.Contains(w.Node.Log(), "rows may repeat") {
		t.Error("the ingestor warns of repeats")
	}
}

func TestRewoundGroupOfAStatelessPipelineIsReported(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.define(copyProgram{})
	w.send(1, 2, 1)
	w.expect(rows(1, 2))
	restartAt := func(offset int64) {
		w.stop("$GROUP")
		var moved kadm.Offsets
		moved.AddOffset(w.in, 0, offset, -1)
		nodes.Poll(t, "the offset is set", func() bool { return w.admin.CommitAllOffsets(t.Context(), w.group, moved) == nil })
		w.do("START")
	}
	restartAt(2) // where it was
	w.send(3, 3, 1)
	w.expect(rows(1, 3))
	if strings.Contains(w.Node.Log(), "rows repeat") {
		t.Fatal("the ingestor warns without a cause")
	}
	restartAt(2)
	w.expect(rows(1, 3) + rows(3, 3))
	w.AwaitMatch("INGESTOR feed", "has moved 1 of its offsets back")
}

func TestGroupOffsetBeforeATransactionMarkerIsNoRewind(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	producer := w.connect(kgo.TransactionalID(w.group), kgo.DefaultProduceTopic(w.in))
	nodes.NoError(t, producer.BeginTransaction())
	nodes.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(`{"n":1}`)).FirstErr())
	nodes.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	nodes.Poll(t, "the marker is written", func() bool { return w.count(w.in) == 2 })
	w.define(copyProgram{})
	w.expect(rows(1, 1))
	w.awaitLag(0)
	w.stop("$GROUP")

	var afterRow kadm.Offsets
	afterRow.AddOffset(w.in, 0, 1, -1)
	nodes.Poll(t, "the offset is set", func() bool { return w.admin.CommitAllOffsets(t.Context(), w.group, afterRow) == nil })
	w.do("START")
	w.send(2, 2, 1)
	w.expect(rows(1, 2))
	if strings.Contains(w.Node.Log(), "rows repeat") {
		t.Error("the ingestor warns without a cause")
	}
}

// Release 0.3 stored no copy of a group's offsets.
func TestExpiredGroupWithoutCopiesIsAGap(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.define(copyProgram{config: "'auto.offset.reset' = 'latest'"})
	w.awaitLag(0)
	w.send(1, 2, 1)
	w.expect(rows(1, 2))
	w.stop("$GROUP")
	w.deleteGroup()
	w.do("START AT NOW") // discards the copies
	w.AwaitMatch("INGESTOR feed", "latest skips the backlog")
}

// With `latest`, the start is stored before any record arrives, so a restart does not skip more.
func TestLatestSkipsOnlyOnce(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 1)
		w.produce(rows(1, 5))
		w.define(copyProgram{offsets: offsets, config: "'auto.offset.reset' = 'latest'"})
		w.awaitLag(0)
		w.stop(offsets)
		w.produce(rows(6, 7))
		w.do("START")
		w.expect(rows(6, 7))
	})
}

// req: H-010 R-071
func TestNewPartitionsAreReadFromTheirStart(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 1)
		w.define(copyProgram{offsets: offsets + " INSTANCES 2", config: "'auto.offset.reset' = 'latest'"})
		w.awaitLag(0)
		assigned := func() bool {
			return offsets != "DOMAIN" || strings.HasPrefix(w.ingestor().Assignment, "committed at revision")
		}
		nodes.Poll(w.t, "the first partition is assigned", assigned)
		_, err := w.admin.UpdatePartitions(t.Context(), 3, w.in)
		nodes.NoError(w.t, err)
		w.awaitPartitions(w.in, 3)
		w.produce(rows(1, 2), "-p", "1")
		w.produce(rows(3, 4), "-p", "2")
		w.expect(rows(1, 4))
		nodes.Poll(w.t, "the added partitions are assigned", assigned)

		w.stop(offsets)
		_, err = w.admin.UpdatePartitions(t.Context(), 4, w.in)
		nodes.NoError(w.t, err)
		w.awaitPartitions(w.in, 4)
		w.produce(rows(5, 6), "-p", "3")
		w.do("START")
		w.expect(rows(1, 6))
	})
}

func TestRecreatedTopicIsReadFromItsStart(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 1)
		w.produce(rows(1, 3))
		w.define(copyProgram{offsets: offsets})
		w.expect(rows(1, 3))
		w.awaitLag(0)
		if offsets == "$GROUP" {
			w.awaitCommitted()
		}
		w.recreate(w.in, 1)
		w.produce(rows(4, 9)) // past the old offset
		w.expect(rows(1, 9))
		w.Node.AwaitLog(w.t, "records of the earlier one")
	})
}

// req: R-071
func TestChangingInstancesKeepsPositions(t *testing.T) {
	t.Parallel()
	w := start(t, 4)
	feed := func(round int) {
		for p := range 4 {
			w.produce(rows(4*round+p, 4*round+p), "-p", fmt.Sprint(p))
		}
		w.expect(rows(0, 4*round+3))
	}
	w.define(copyProgram{offsets: "DOMAIN INSTANCES 3"})
	feed(0)
	for round, instances := range []int{1, 5} {
		w.do(fmt.Sprint("ALTER INGESTOR feed SET FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN INSTANCES ", instances))
		feed(round + 1)
	}
}

func TestChangingParallelismKeepsPositions(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 4)
		w.define(copyProgram{offsets: offsets})
		for round, n := range []int{1, 3, 2, 1} {
			w.do(fmt.Sprintf("BEGIN; ALTER INGESTOR feed SET PARALLELISM %[1]d; ALTER RELAY numbers SET PARALLELISM %[1]d; "+
				"ALTER EMITTER drain SET PARALLELISM %[1]d; COMMIT", n))
			nodes.Poll(w.t, "each partition has one reader", func() bool { return len(w.ingestor().Partitions) == 4 })
			if offsets == "$GROUP" {
				w.awaitMembers(n)
			}
			for p := range 4 {
				w.produce(rows(4*round+p, 4*round+p), "-p", fmt.Sprint(p))
			}
			w.expect(rows(0, 4*round+3))
		}
	})
}

func TestStartAtSeeksByTimestamp(t *testing.T) {
	t.Parallel()
	w := start(t, 2)
	noon := time.Now().UTC().Add(-time.Hour).Truncate(time.Second)
	for n := range 6 {
		nodes.NoError(w.t, w.client.ProduceSync(t.Context(), &kgo.Record{
			Topic: w.in, Partition: int32(n % 2), Value: fmt.Appendf(nil, `{"n":%d}`, n), Timestamp: noon.Add(time.Duration(n) * time.Second),
		}).FirstErr())
	}
	w.do("CREATE PACED DOMAIN d WITH PERIOD 1s SKEW 2h")
	w.Use("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE SCHEMA numbered (n I64);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE JSON TIMESTAMP NOW TO numbers;
CREATE EMITTER drain FROM numbers TO KAFKA k TOPIC $OUT ENCODE JSON;
`)
	startAt := fmt.Sprintf("START AT '%s'", noon.Add(3*time.Second).Format(time.RFC3339))
	w.do(startAt)
	w.expect(rows(3, 5))
	w.do("STOP;\nSTART")
	w.produce(rows(6, 6))
	w.expect(rows(3, 6))
	w.do("STOP;\n" + startAt)
	w.expect(rows(3, 6) + rows(3, 6))
}

func TestStartAtNowSkipsTheBacklog(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.produce(rows(1, 1))
	w.define(copyProgram{offsets: "DOMAIN"})
	w.expect(rows(1, 1))
	w.do("STOP")
	w.produce(rows(2, 3))
	w.do("START AT NOW")
	w.produce(rows(4, 4))
	w.expect(rows(1, 1) + rows(4, 4))
}

func TestMissingTopicRefusesStart(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := newTopicPair(t)
		w.create(w.out, 1)
		w.startNode(nodes.Options{})
		w.define(copyProgram{offsets: offsets, noStart: true})
		w.expectRefused("START", w.in, "does not exist", w.broker.RestrictedAddr)
		w.create(w.in, 1)
		w.produce(rows(1, 1))
		w.do("START")
		w.expect(rows(1, 1))
	})
}

// The marker of an aborted transaction lies behind an open one, so the consumer receives nothing at all.
func TestOffsetPassesAbortedRecordsWithoutAMarker(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	var producers [2]*kgo.Client
	for n := range producers {
		producers[n] = w.connect(kgo.TransactionalID(fmt.Sprint(w.group, "-", n)), kgo.DefaultProduceTopic(w.in),
			kgo.TransactionTimeout(10*time.Minute))
		nodes.NoError(w.t, producers[n].BeginTransaction())
		nodes.NoError(w.t, producers[n].ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprintf(`{"n":%d}`, n))).FirstErr())
	}
	nodes.NoError(w.t, producers[0].EndTransaction(t.Context(), kgo.TryAbort))
	w.define(copyProgram{})
	nodes.Poll(w.t, "the aborted record is committed", func() bool { return w.committed(0) == 1 })
	w.awaitLag(0)
	nodes.NoError(w.t, producers[1].EndTransaction(t.Context(), kgo.TryCommit))
	w.expect(rows(1, 1))
}

// No operator asks for verification yet, so this test calls the connector directly.
func TestOpenVerifiesPositions(t *testing.T) {
	t.Parallel()
	w := newTopicPair(t)
	w.create(w.in, 3)
	for p := range 3 {
		w.produce(rows(1, 2), "-p", fmt.Sprint(p))
	}
	open := func(verify []sdk.Partition) (opened sdk.SourceOpened) {
		nodes.Poll(w.t, "the source opens", func() bool {
			source := kafka.Connector().Source()
			defer source.Close()
			var err error
			opened, err = source.Open(t.Context(), sdk.SourceRequest{
				Client:  map[string]string{"bootstrap.servers": w.broker.Addr, "auto.offset.reset": "latest"},
				Options: map[string]string{"topic": w.in}, Verify: verify,
			})
			return err == nil
		})
		slices.Sort(opened.Changed)
		return opened
	}
	// A position starts with the offset and the leader epoch.
	last := open(nil).Partitions
	binary.LittleEndian.PutUint32(last[0].Position[8:], 0)
	binary.LittleEndian.PutUint64(last[1].Position, 2)     // past the end
	binary.LittleEndian.PutUint32(last[2].Position[8:], 7) // written under a leader that the log does not know
	if got := open(last).Changed; !slices.Equal(got, []uint32{2, 3}) {
		t.Errorf("changed partitions are %v, want 2 and 3", got)
	}
	w.recreate(w.in, 3)
	w.produce(rows(1, 5), "-p", "0")
	if got := open(last).Changed; len(got) != 3 {
		t.Errorf("changed partitions of a new topic are %v, want all", got)
	}
}

func TestRunCommitsAndLeavesOnInterrupt(t *testing.T) {
	t.Parallel()
	w, dir := newTopicPair(t), t.TempDir()
	w.create(w.in, 1)
	w.create(w.out, 1)
	w.produce(rows(1, 3))
	nodes.WriteFile(t, dir+"/copy.nspl", []byte(w.expand(`CREATE DOMAIN d; USE d;
CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, `+longSession+`};
CREATE SCHEMA numbered (n I64);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON TO numbers;
CREATE EMITTER drain FROM numbers TO KAFKA k TOPIC $OUT ENCODE JSON;
START;`)))
	run := exec.Command(nodes.Built().Daemon, "run", "copy.nspl")
	run.Dir = dir
	nodes.NoError(w.t, run.Start())
	defer run.Wait()
	defer run.Process.Kill()
	w.expect(rows(1, 3))
	nodes.NoError(w.t, run.Process.Signal(os.Interrupt))
	w.awaitCommitted()
	w.awaitMembers(0)
}
