// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

// topicPair is the input and output topic of one test on the shared broker, and the node between them.
type topicPair struct {
	t      testing.TB
	broker *servers.Server
	client *kgo.Client
	admin  *kadm.Client
	// in and out are topics, which the test has to create.
	in, out, group string

	nodes.NodeSession
}

var topicPairs atomic.Int32

func newTopicPair(t testing.TB) *topicPair { return newTopicPairOn(t, servers.Kafka(t)) }

func newTopicPairOn(t testing.TB, broker *servers.Server) *topicPair {
	w := &topicPair{t: t, broker: broker}
	n := topicPairs.Add(1)
	w.in, w.out, w.group = fmt.Sprint("in", n), fmt.Sprint("out", n), fmt.Sprint("group", n)
	w.client = w.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.admin = kadm.NewClient(w.client)
	return w
}

// start returns a topicPair with a node, an input topic and an output topic of one partition.
func start(t testing.TB, partitions int32) *topicPair {
	w := newTopicPair(t)
	w.create(w.in, partitions)
	w.create(w.out, 1)
	w.startNode(nodes.Options{})
	return w
}

func (w *topicPair) startNode(o nodes.Options) { w.NodeSession = *nodes.StartSession(w.t, o) }

func (w *topicPair) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(w.broker.Addr), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.AlwaysRetryEOF(), kgo.UnknownTopicRetries(-1), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.RequestRetries(600))...)
	nodes.NoError(w.t, err)
	w.t.Cleanup(client.Close)
	return client
}

// create makes a topic with settings of the form key=value, and waits until it has leaders.
func (w *topicPair) create(topic string, partitions int32, settings ...string) {
	w.t.Helper()
	config := map[string]*string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		config[key] = &value
	}
	_, err := w.admin.CreateTopic(w.t.Context(), partitions, 1, config, topic)
	nodes.NoError(w.t, err)
	w.awaitPartitions(topic, int(partitions))
}

func (w *topicPair) awaitPartitions(topic string, n int) {
	nodes.Poll(w.t, topic+" has leaders", func() bool { return len(w.ends(topic)) == n })
}

// recreate deletes a topic and creates it again.
func (w *topicPair) recreate(topic string, partitions int32) {
	_, err := w.admin.DeleteTopic(w.t.Context(), topic)
	nodes.NoError(w.t, err)
	w.awaitPartitions(topic, 0)
	w.create(topic, partitions)
	w.client.PurgeTopicsFromClient(topic)
}

func (w *topicPair) ends(topic string) map[int32]int64 {
	ends := map[int32]int64{}
	listed, _ := w.admin.ListEndOffsets(w.t.Context(), topic)
	listed.Each(func(o kadm.ListedOffset) {
		if o.Err == nil {
			ends[o.Partition] = o.Offset
		}
	})
	return ends
}

func (w *topicPair) count(topic string) (n int) {
	for _, end := range w.ends(topic) {
		n += int(end)
	}
	return n
}

// committed returns the group's offset for a partition of the input, or -1.
func (w *topicPair) committed(partition int32) int64 {
	offsets, _ := w.admin.FetchOffsets(w.t.Context(), w.group)
	if o, ok := offsets.Lookup(w.in, partition); ok {
		return o.At
	}
	return -1
}

// awaitCommitted waits until the group has committed the end of every partition of the input.
func (w *topicPair) awaitCommitted() {
	w.t.Helper()
	nodes.Poll(w.t, "the group has committed everything", func() bool {
		ends := w.ends(w.in)
		offsets, _ := w.admin.FetchOffsets(w.t.Context(), w.group)
		for partition, end := range ends {
			if o, _ := offsets.Lookup(w.in, partition); max(o.At, 0) != end {
				return false
			}
		}
		return len(ends) > 0
	})
}

// deleteGroup has the same effect as the expiry of the group's offsets.
func (w *topicPair) deleteGroup() {
	nodes.Poll(w.t, "the group is deleted", func() bool {
		_, err := w.admin.DeleteGroup(w.t.Context(), w.group)
		return err == nil
	})
}

// stop stops the domain after its group, if it has one, has committed everything. STOP itself waits
// only briefly for the last commit.
func (w *topicPair) stop(offsets string) {
	w.t.Helper()
	if offsets == "$GROUP" {
		w.awaitCommitted()
	}
	w.do("STOP")
}

func (w *topicPair) kcat(input string, arguments ...string) string {
	w.t.Helper()
	if _, err := exec.LookPath("kcat"); err != nil && os.Getenv("NERVIX_SERVERS") != "required" {
		w.t.Skip("needs kcat")
	}
	return nodes.Pipe(w.t, input, "kcat", append([]string{"-b", w.broker.Addr, "-m", "60"}, arguments...)...)
}

// produce writes each line to the input topic.
func (w *topicPair) produce(lines string, flags ...string) {
	w.t.Helper()
	w.kcat(lines, append([]string{"-P", "-t", w.in, "-X", "enable.idempotence=true"}, flags...)...)
}

// consume returns one line in kcat's format for each record of a topic, from an offset on.
func (w *topicPair) consume(topic string, from int, format string) []string {
	w.t.Helper()
	out := w.kcat("", "-C", "-t", topic, "-o", fmt.Sprint(from), "-e", "-q", "-Z", "-X", "fetch.wait.max.ms=20", "-f", format+`\n`)
	return slices.Collect(func(yield func(string) bool) {
		for line := range strings.Lines(out) {
			yield(strings.TrimSuffix(line, "\n"))
		}
	})
}

// expect waits until the output has as many records as want has lines, and compares their values in any order.
func (w *topicPair) expect(want string) {
	w.t.Helper()
	w.expectAs("%s", want)
}

func (w *topicPair) expectAs(format, want string) {
	w.t.Helper()
	lines := strings.Split(strings.TrimSpace(want), "\n")
	nodes.Poll(w.t, fmt.Sprint(len(lines), " records in the output"), func() bool { return w.count(w.out) >= len(lines) })
	got := w.consume(w.out, 0, format)
	slices.Sort(got)
	if slices.Sort(lines); !slices.Equal(got, lines) {
		w.t.Fatalf("the output has\n%.3000s\nwant\n%.3000s", strings.Join(got, "\n"), strings.Join(lines, "\n"))
	}
}

var rows = nodes.Numbered

// do executes statements in which $IN, $OUT, $GROUP and $BROKER stand for this topicPair's names.
func (w *topicPair) do(text string) {
	w.t.Helper()
	if strings.Contains(text, "PRIMARY KEY") && strings.Contains(text, "$IN") { // a table with a key
		w.allowOnTopic(w.in, kadm.OpDescribeConfigs)
	}
	w.Do(w.expand(text))
}

func (w *topicPair) expand(text string) string {
	return strings.NewReplacer("$IN", "'"+w.in+"'", "$OUT", "'"+w.out+"'", "$GROUP", "CONSUMER GROUP '"+w.group+"'",
		"$BROKER", w.restrictedLogin()).Replace(text)
}

// copyProgram copies rows with a number n from the input to the output. Its fields are clauses, all optional.
type copyProgram struct {
	domain  string
	config  string // of both clients, after $BROKER
	offsets string // OFFSET BY and what follows; the default is the group
	route   string
	sink    string // after TOPIC
	noStart bool
}

func (w *topicPair) define(p copyProgram) {
	w.t.Helper()
	if p.domain == "" {
		p.domain = "d"
	}
	if p.offsets == "" {
		p.offsets = "$GROUP"
	}
	if p.config != "" {
		p.config = ", " + p.config
	}
	w.CreateDomain(p.domain)
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER` + p.config + `};
CREATE SCHEMA numbered (n I64);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY ` + p.offsets + ` DECODE JSON TO numbers ` + p.route + ";\n")
	w.do(`CREATE EMITTER drain FROM numbers TO KAFKA k TOPIC $OUT ` + p.sink + ` ENCODE JSON`)
	if !p.noStart {
		w.do("START")
	}
}

// offsetModes runs a test with both ways to store offsets.
func offsetModes(t *testing.T, test func(t *testing.T, offsets string)) {
	t.Parallel()
	for name, offsets := range map[string]string{"group": "$GROUP", "domain": "DOMAIN"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, offsets)
		})
	}
}

// ingestor is the part of DESCRIBE INGESTOR that concerns Kafka.
type ingestor struct {
	Lag        *int64            `json:"lag"`
	Skipped    int               `json:"skipped"`
	Assignment string            `json:"assignment"`
	Transient  string            `json:"transient_error"`
	Partitions []json.RawMessage `json:"partitions"`
}

func (w *topicPair) ingestor() (i ingestor) {
	w.t.Helper()
	w.Describe("INGESTOR feed", &i)
	return i
}

func (w *topicPair) awaitLag(lag int64) {
	w.t.Helper()
	nodes.Poll(w.t, fmt.Sprint("the lag is ", lag), func() bool { i := w.ingestor(); return i.Lag != nil && *i.Lag == lag })
}

func (w *topicPair) expectRefused(statement string, parts ...string) string {
	w.t.Helper()
	said := w.Refused(statement)
	for _, part := range parts {
		if !strings.Contains(said, part) {
			w.t.Fatalf("%s: %q lacks %q", statement, said, part)
		}
	}
	return said
}

// members returns the size of the group once it is stable with all partitions assigned, and otherwise -1.
func (w *topicPair) members() int {
	groups, _ := w.admin.DescribeGroups(w.t.Context(), w.group)
	switch g := groups[w.group]; {
	case g.State == "Empty":
		return 0
	case g.State == "Stable" && len(g.AssignedPartitions()[w.in]) == len(w.ends(w.in)):
		return len(g.Members)
	}
	return -1
}

func (w *topicPair) awaitMembers(n int) {
	w.t.Helper()
	nodes.Poll(w.t, fmt.Sprint("the group has ", n, " members"), func() bool { return w.members() == n })
}
