// SPDX-License-Identifier: Apache-2.0

package endtoend

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	topic      = "sales"
	partitions = 3
	shops      = 20
	// Products from listedProducts on are missing from the lookup table.
	products, listedProducts = 12, 10
	// A round is the sales of roundTime of event time, in random order.
	roundSales = 300
	roundTime  = 10 * time.Second
)

var firstSale = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

type sale struct {
	id, shop, product, units int64
	at                       time.Time
}

// avro returns the sale as a datum of the pipeline's wire schema. Avro's long is a zigzag varint.
func (s sale) avro() (datum []byte) {
	for _, v := range []int64{s.id, s.shop, s.product, s.units, s.at.UnixMilli()} {
		datum = binary.AppendVarint(datum, v)
	}
	return datum
}

func (s sale) json() string {
	return fmt.Sprintf(`{"id":%d,"shop":%d,"product":%d,"units":%d,"at":"%s"}`+"\n",
		s.id, s.shop, s.product, s.units, s.at.Format(time.RFC3339Nano))
}

// round returns the sales of round n for each source. Some go to both.
func round(n int64) (kafka, client []sale) {
	random := rand.New(rand.NewPCG(uint64(n), 0))
	for i := range int64(roundSales) {
		offset := time.Duration(n)*roundTime + time.Duration(random.Int64N(roundTime.Milliseconds()))*time.Millisecond
		s := sale{n*roundSales + i, random.Int64N(shops), random.Int64N(products), 1 + random.Int64N(9), firstSale.Add(offset)}
		if i%20 != 0 {
			kafka = append(kafka, s)
		}
		if i%10 == 0 {
			client = append(client, s)
		}
	}
	return kafka, client
}

// input writes rounds to Kafka and, with the C example program, to a client ingestor.
type input struct {
	t        testing.TB
	kafka    *kgo.Client
	producer string
	// inKafka is the number of rounds in the topic, and acknowledged that of rounds that the producer has
	// delivered.
	inKafka      int64
	acknowledged atomic.Int64
}

func newInput(t testing.TB, broker, producer string) *input {
	kafka, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.AlwaysRetryEOF(), kgo.UnknownTopicRetries(-1), kgo.RequestRetries(600))
	if err == nil {
		t.Cleanup(kafka.Close)
		_, err = kadm.NewClient(kafka).CreateTopic(t.Context(), partitions, 1, nil, topic)
	}
	nodes.NoError(t, err)
	return &input{t: t, kafka: kafka, producer: producer}
}

// start writes rounds until stop is called, beginning with the first that is not acknowledged. contexts are
// the files through which the producer reaches the nodes. It repeats a round until it is acknowledged.
func (in *input) start(contexts []string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for attempt := 0; ctx.Err() == nil; attempt++ {
			n := in.acknowledged.Load()
			kafka, client := round(n)
			if n == in.inKafka {
				in.write(kafka)
				in.inKafka++
			}
			if in.produce(ctx, contexts[attempt%len(contexts)], client) == nil {
				in.acknowledged.Add(1)
			}
			time.Sleep(50 * time.Millisecond) // limits the load
		}
	}()
	stop = func() {
		cancel()
		<-done
	}
	in.t.Cleanup(stop)
	return stop
}

func (in *input) write(sales []sale) {
	var records []*kgo.Record
	for i, s := range sales {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: s.avro()})
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := in.kafka.ProduceSync(ctx, records...).FirstErr(); err != nil {
		in.t.Error(err)
	}
}

func (in *input) produce(ctx context.Context, contextFile string, sales []sale) error {
	var lines strings.Builder
	for _, s := range sales {
		lines.WriteString(s.json())
	}
	// The program waits for ever for a node that is down.
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c := exec.CommandContext(ctx, in.producer, "shop", "till")
	c.Env, c.Stdin = append(os.Environ(), "NERVIX_CONTEXT="+contextFile), strings.NewReader(lines.String())
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// all returns the rounds before n as lines of JSON, with repeats.
func all(n int64) (text []byte) {
	for i := range n {
		kafka, client := round(i)
		for _, s := range append(kafka, client...) {
			text = append(text, s.json()...)
		}
	}
	return text
}
