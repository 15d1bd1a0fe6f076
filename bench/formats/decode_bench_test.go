// SPDX-License-Identifier: Apache-2.0

package formats

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/nervix-go/nervix/bench/formats/orderpb"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/recycler"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/usage"
)

const (
	readingSchema = "CREATE SCHEMA s (station STRING, region STRING, level F64, temperature F64, sequence I64, valid BOOL);"
	readingWire   = "(station STRING, region STRING, level DOUBLE, temperature DOUBLE, sequence LONG, valid BOOLEAN)"
	orderSchema   = "CREATE SCHEMA s (id I64, at DATETIME, name STRING, country STRING, amount F64, quantity I32, " +
		"note STRING OPTIONAL, tags VEC<STRING>);"
	orderWire = "(id LONG, at LONG, name STRING PATH 'buyer.name', country STRING PATH 'buyer.country', amount DOUBLE, " +
		"quantity INT, note STRING OPTIONAL, tags ARRAY)"
)

type reading struct {
	Station     string  `avro:"station"`
	Region      string  `avro:"region"`
	Level       float64 `avro:"level"`
	Temperature float64 `avro:"temperature"`
	Sequence    int64   `avro:"sequence"`
	Valid       bool    `avro:"valid"`
}

type order struct {
	ID    int64     `avro:"id"`
	At    time.Time `avro:"at"`
	Buyer struct {
		Name    string `avro:"name"`
		Country string `avro:"country"`
	} `avro:"buyer"`
	Amount   float64  `avro:"amount"`
	Quantity int32    `avro:"quantity"`
	Note     *string  `avro:"note"`
	Tags     []string `avro:"tags"`
}

var places = []string{"Upper Valley North", "Lower Valley South-East", "Harbour", "Old Mill Bridge (east bank)"}

func randomReading(r *rand.Rand) *reading {
	return &reading{
		Station: fmt.Sprintf("gauge-%05d-%s", r.IntN(99999), places[r.IntN(4)]), Region: places[r.IntN(4)],
		Level: r.Float64() * 10, Temperature: r.Float64() * 30, Sequence: r.Int64N(1e9), Valid: r.IntN(10) > 0,
	}
}

func randomOrder(r *rand.Rand) *order {
	o := &order{ID: r.Int64N(1e12), At: time.UnixMicro(1767225600e6 + r.Int64N(1e12)), Amount: r.Float64() * 500, Quantity: 1 + r.Int32N(200)}
	o.Buyer.Name, o.Buyer.Country = fmt.Sprint("customer-", r.IntN(1e6)), []string{"DE", "FR", "US", "JP"}[r.IntN(4)]
	if r.IntN(4) == 0 {
		o.Note = &places[r.IntN(4)]
	}
	for range r.IntN(4) {
		o.Tags = append(o.Tags, []string{"gift", "express", "b2b", "returning"}[r.IntN(4)])
	}
	return o
}

func BenchmarkAvro(b *testing.B) {
	b.Run("flat", func(b *testing.B) { benchAvro(b, readingSchema, readingWire, randomReading) })
	b.Run("nested", func(b *testing.B) { benchAvro(b, orderSchema, orderWire, randomOrder) })
}

func benchAvro[T any](b *testing.B, schema, wire string, random func(*rand.Rand) *T) {
	c := codectest.New(b, schema+"CREATE WIRE AVRO SCHEMA w MODE LOOSE "+wire+"; CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA s", "")
	library, into := avro.MustParse(string(c.Payloads.Layout)), new(T)
	compare(b, c, func(r *rand.Rand) ([]byte, error) { return library.Encode(random(r)) }, func(payload []byte) error {
		_, err := library.Decode(payload, into)
		return err
	})
}

func BenchmarkProtobuf(b *testing.B) {
	b.Run("flat", func(b *testing.B) {
		benchProtobuf(b, readingSchema, "'bench.Reading' TO SCHEMA s", func(r *rand.Rand) proto.Message {
			v := randomReading(r)
			return &orderpb.Reading{
				Station: v.Station, Region: v.Region, Level: v.Level, Temperature: v.Temperature, Sequence: v.Sequence, Valid: v.Valid,
			}
		})
	})
	b.Run("nested", func(b *testing.B) {
		const clauses = "'bench.Order' TO SCHEMA s PATHS name = 'buyer.name', country = 'buyer.country'"
		benchProtobuf(b, orderSchema, clauses, func(r *rand.Rand) proto.Message {
			o := randomOrder(r)
			return &orderpb.Order{
				Id: o.ID, At: timestamppb.New(o.At), Buyer: &orderpb.Order_Buyer{Name: o.Buyer.Name, Country: o.Buyer.Country},
				Amount: o.Amount, Quantity: o.Quantity, Note: o.Note, Tags: o.Tags,
			}
		})
	})
}

func benchProtobuf(b *testing.B, schema, clauses string, random func(*rand.Rand) proto.Message) {
	c := codectest.New(b, schema+"CREATE RESOURCE r; CREATE CODEC c FROM PROTOBUF USING RESOURCE r VERSION 1 MESSAGE "+clauses, orderpb.Source)
	into := random(rand.New(rand.NewPCG(0, 0)))
	compare(b, c, func(r *rand.Rand) ([]byte, error) { return proto.Marshal(random(r)) },
		func(payload []byte) error { return proto.Unmarshal(payload, into) })
}

// compare alternates between both decoders, so that a changing load affects them alike. The library
// reuses one struct. There are too many payloads for a branch predictor to learn. CPU time is that of
// the process, including the garbage collector.
func compare(b *testing.B, c *model.Codec, random func(*rand.Rand) ([]byte, error), library func([]byte) error) {
	const groups = 64
	r := rand.New(rand.NewPCG(1, 2))
	payloads, rows := make([][]byte, groups*codec.GroupRows), make([]int32, groups*codec.GroupRows)
	for i := range payloads {
		var err error
		if payloads[i], err = random(r); err != nil {
			b.Fatal(err)
		}
		rows[i] = int32(i)
	}
	column, decoder := codectest.Payloads(payloads...), c.NewDecoder()
	mem := new(recycler.Allocator) // as in a node
	var ours, theirs time.Duration
	for b.Loop() {
		start := usage.CPUTime()
		for at := 0; at < len(rows); at += codec.GroupRows {
			got, err := decoder.Decode(mem, column, rows[at:at+codec.GroupRows])
			if err != nil || got.Len() != codec.GroupRows {
				b.Fatal(err, got.Rejects)
			}
			got.Release()
		}
		middle := usage.CPUTime()
		for i := range rows {
			require.NoError(b, library(column.Value(i)))
		}
		ours, theirs = ours+middle-start, theirs+usage.CPUTime()-middle
	}
	million := float64(b.N*len(rows)) / 1e6
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(column.ValueBytes()))/float64(len(rows)), "B/row")
	b.ReportMetric(million/ours.Seconds(), "Mrows/cpu-s")
	b.ReportMetric(million/theirs.Seconds(), "library-Mrows/cpu-s")
	b.ReportMetric(theirs.Seconds()/ours.Seconds(), "ratio")
}
