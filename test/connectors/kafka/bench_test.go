// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

type event struct {
	ID      int64   `json:"id"`
	User    string  `json:"user_name"`
	Amount  float64 `json:"amount"`
	Keep    bool    `json:"keep"`
	Comment string  `json:"comment"`
}

const eventBytes = 137

func (w *topicPair) writeEvents(rows int) {
	for n := range rows {
		value := fmt.Appendf(nil, `{"id":%d,"user_name":"user-%d","amount":%d.25,"keep":%v,"comment":"`, n, n%1000, n%500, n%2 == 0)
		value = append(value, strings.Repeat("lorem ipsum ", 10)[:eventBytes-len(value)-2]+`"}`...)
		w.client.Produce(w.t.Context(), &kgo.Record{Topic: w.in, Partition: int32(n / 1000 % 4), Value: value}, nil)
	}
	nodes.NoError(w.t, w.client.Flush(w.t.Context()))
}

// processes returns the ids of a node that was started with o, and then those of its network connectors.
func (w *topicPair) processes(o nodes.Options) []int {
	drivers := nodes.Built().Drivers
	if o.Command != nil {
		drivers = filepath.Join(filepath.Dir(o.Command[0]), filepath.Base(drivers))
	}
	return append([]int{w.Node.PID()}, w.Node.ChildrenRunning(drivers)...)
}

// copyWithNervix returns the CPU seconds and peak memory of a node and of its connector, from their start.
func (w *topicPair) copyWithNervix(o nodes.Options, rows int) (cpu, peak [2]float64) {
	w.startNode(o)
	defer w.Node.Stop()
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE SCHEMA event (id I64, user_name STRING, amount F64, keep BOOL, comment STRING);
CREATE RELAY kept SCHEMA event UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY $GROUP MODE ACK PARALLEL MAX 65536 DECODE JSON
  FILTER WHERE input.keep TO kept INHERIT ALL SET user_name = upper(input.user_name);
CREATE EMITTER drain FROM kept TO KAFKA k TOPIC $OUT MODE ACK PARALLEL MAX 65536 ENCODE JSON;
START;
`)
	nodes.Within(w.t, 10*time.Minute, "the output is complete", func() bool {
		time.Sleep(100 * time.Millisecond)
		return w.count(w.out) >= rows/2
	})
	w.awaitCommitted()
	for i, pid := range w.processes(o)[:2] {
		cpu[i], peak[i] = nodes.CPUTime(w.t, pid).Seconds(), nodes.PeakMemory(w.t, pid)
	}
	return cpu, peak
}

// copyWithLoop is the usual at-least-once loop: poll, process, flush, commit. It returns its CPU seconds.
func (w *topicPair) copyWithLoop(rows int) float64 {
	ctx, began := context.Background(), nodes.CPUTime(w.t, os.Getpid()).Seconds()
	client := w.connect(kgo.ConsumerGroup(w.group), kgo.ConsumeTopics(w.in), kgo.DisableAutoCommit(), kgo.DefaultProduceTopic(w.out))
	defer client.Close()
	confirm := func(_ *kgo.Record, err error) {
		if err != nil {
			w.t.Error(err)
		}
	}
	for read := 0; read < rows; {
		client.PollRecords(ctx, 65536).EachRecord(func(r *kgo.Record) {
			var e event
			if read++; json.Unmarshal(r.Value, &e) == nil && e.Keep {
				e.User = strings.ToUpper(e.User)
				value, _ := json.Marshal(e)
				client.Produce(ctx, &kgo.Record{Value: value}, confirm)
			}
		})
		nodes.NoError(w.t, client.Flush(ctx))
		nodes.NoError(w.t, client.CommitUncommittedOffsets(ctx))
	}
	return nodes.CPUTime(w.t, os.Getpid()).Seconds() - began
}

// BenchmarkKafkaToKafka reads JSON rows from four partitions, keeps half, applies upper and writes them
// to another topic. Each iteration runs Nervix and then a franz-go loop with encoding/json, and compares
// their outputs. The broker's CPU time is not counted. The results are medians. The run with ten times
// the backlog shows memory use, and has no baseline.
func BenchmarkKafkaToKafka(b *testing.B) {
	for _, rows := range []int{1_000_000, 10_000_000} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			w := newTopicPair(b)
			w.create(w.in, 4)
			w.writeEvents(rows)
			samples, compare := map[string][]float64{}, rows == 1_000_000
			run := func(copyRows func()) (sample []string) {
				w.out, w.group = fmt.Sprint("out", topicPairs.Add(1)), fmt.Sprint("group", topicPairs.Add(1))
				w.create(w.out, 1)
				if copyRows(); w.count(w.out) != rows/2 {
					b.Fatalf("the output has %d rows, want %d", w.count(w.out), rows/2)
				}
				if compare {
					sample = slices.Sorted(slices.Values(w.consume(w.out, 0, "%s")))
				}
				_, err := w.admin.DeleteTopic(b.Context(), w.out)
				nodes.NoError(w.t, err)
				return sample
			}
			for b.Loop() {
				var cpu, peak [2]float64
				var loop float64
				ours := strings.Join(run(func() { cpu, peak = w.copyWithNervix(nodes.Options{}, rows) }), "\n")
				results := map[string]float64{
					"rows/cpu-s": float64(rows) / (cpu[0] + cpu[1]),
					"node-cpu-s": cpu[0], "connector-cpu-s": cpu[1], "node-MiB": peak[0], "connector-MiB": peak[1],
				}
				if compare {
					if theirs := run(func() { loop = w.copyWithLoop(rows) }); ours != strings.Join(theirs, "\n") {
						b.Fatal("the outputs differ")
					}
					results["loop-rows/cpu-s"], results["x-loop"] = float64(rows)/loop, loop/(cpu[0]+cpu[1])
				}
				for unit, value := range results {
					samples[unit] = append(samples[unit], value)
				}
			}
			b.ReportMetric(0, "ns/op")
			for unit, values := range samples {
				slices.Sort(values)
				b.ReportMetric(values[len(values)/2], unit)
			}
		})
	}
}

// BenchmarkBesidePrevious compares this release with the previous one: the CPU time of the pipeline of
// BenchmarkKafkaToKafka, and the memory of 20 databases that each follow an idle topic.
func BenchmarkBesidePrevious(b *testing.B) {
	b.Run("copy", func(b *testing.B) {
		const rows = 1_000_000
		w := newTopicPair(b)
		w.create(w.in, 4)
		w.writeEvents(rows)
		nodes.ComparePrevious(b, "cpu-s", func(o nodes.Options) float64 {
			w.out, w.group = fmt.Sprint("out", topicPairs.Add(1)), fmt.Sprint("group", topicPairs.Add(1))
			w.create(w.out, 1)
			cpu, _ := w.copyWithNervix(o, rows)
			nodes.Must(w.admin.DeleteTopic(b.Context(), w.out))
			return cpu[0] + cpu[1]
		})
	})
	b.Run("idle", func(b *testing.B) {
		w := newTopicPair(b)
		w.create(w.in, 1)
		w.writeEvents(1)
		nodes.ComparePrevious(b, "MiB", func(o nodes.Options) float64 {
			w.startNode(o)
			defer w.Node.Stop()
			for n := range 20 {
				w.group = fmt.Sprint("group", topicPairs.Add(1))
				w.CreateDomain(fmt.Sprint("d", n))
				w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE SCHEMA event (id I64, user_name STRING, amount F64, keep BOOL, comment STRING);
CREATE RELAY events SCHEMA event UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON FILTER WHERE input.id < 0 TO events;
START;
`)
				w.awaitCommitted()
			}
			time.Sleep(10 * time.Second)
			mib := 0.0
			for _, pid := range w.processes(o) { // PSS counts the pages of a shared program once
				_, rest, _ := strings.Cut(string(nodes.ReadFile(b, fmt.Sprintf("/proc/%d/smaps_rollup", pid))), "\nPss:")
				mib += nodes.Must(strconv.ParseFloat(strings.Fields(rest)[0], 64)) / 1024
			}
			return mib
		})
	})
}
