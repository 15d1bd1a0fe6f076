// SPDX-License-Identifier: Apache-2.0

package jaqcodec_test

import (
	"encoding/json"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/fxamacker/cbor/v2"
	"github.com/itchyny/gojq"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/usage"
)

type order struct {
	N        int64     `json:"n"`
	Customer string    `json:"customer"`
	Product  string    `json:"product"`
	Quantity int32     `json:"quantity"`
	Amount   float64   `json:"amount"`
	At       time.Time `json:"at"`
}

// BenchmarkFormats converts CBOR to JSON, JSON to CBOR, and JSON to JSON through a jq program. Each is
// done by two codecs, and by a loop over the usual library and encoding/json.
func BenchmarkFormats(b *testing.B) {
	const (
		schema  = "CREATE SCHEMA s (n I64, customer STRING, product STRING, quantity I32, amount F64, at DATETIME);"
		program = "{n, customer: .product, product: .customer, quantity, amount: (.amount * 2), at}"
	)
	wire := func(format string) string {
		return fmt.Sprintf(schema+"CREATE WIRE %s SCHEMA w MODE LOOSE (n INTEGER, customer STRING, product STRING, "+
			"quantity INTEGER, amount NUMBER, at STRING); CREATE CODEC c FROM WIRE %[1]s SCHEMA w TO SCHEMA s ENCODE at AS RFC3339", format)
	}
	mode, _ := cbor.EncOptions{Time: cbor.TimeRFC3339}.EncMode()
	var texts, items [][]byte
	for i := range codec.GroupRows {
		o := order{int64(i), fmt.Sprint("customer-", i), fmt.Sprint("product number ", i%499), int32(i % 17),
			float64(i) / 100, time.Unix(1_780_000_000+int64(i), 0).UTC()}
		text, _ := json.Marshal(o)
		item, _ := mode.Marshal(o)
		texts, items = append(texts, text), append(items, item)
	}
	query, _ := gojq.Parse(program)
	code, _ := gojq.Compile(query)
	var o order
	for _, c := range []struct {
		name, from, to string
		payloads       [][]byte
		loop           func([]byte) ([]byte, error)
	}{
		{"from-cbor", wire("CBOR"), wire("JSON"), items, func(p []byte) ([]byte, error) {
			_ = cbor.Unmarshal(p, &o)
			return json.Marshal(&o)
		}},
		{"to-cbor", wire("JSON"), wire("CBOR"), texts, func(p []byte) ([]byte, error) {
			_ = json.Unmarshal(p, &o)
			return mode.Marshal(&o)
		}},
		{
			"jaq", schema + "CREATE CODEC c FROM JSON TO SCHEMA s WITH JAQ TRANSFORMATIONS ON INGESTION '" + program + "'",
			wire("JSON"), texts, func(p []byte) ([]byte, error) {
				var v any
				_ = json.Unmarshal(p, &v)
				v, _ = code.Run(v).Next()
				return json.Marshal(v)
			},
		},
	} {
		measure := func(name string, group func()) {
			b.Run(c.name+"/"+name, func(b *testing.B) {
				runtime.GC()
				before := usage.CPUTime()
				for b.Loop() {
					group()
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(float64(b.N*len(c.payloads))/(usage.CPUTime()-before).Seconds(), "rows/cpu-s")
			})
		}
		from, to := codectest.New(b, c.from, ""), codectest.New(b, c.to, "")
		decoder, encoder, payloads := from.NewDecoder(), to.NewEncoder(), codectest.Payloads(c.payloads...)
		measure("nervix", func() {
			rows, err := decoder.Decode(memory.DefaultAllocator, payloads, nil)
			if err != nil || rows.Len() != payloads.Len() {
				b.Fatal(err, rows.Rejects)
			}
			_, _ = encoder.Encode(memory.DefaultAllocator, array.NewRecordBatch(to.Schema.Arrow(), rows.Columns, int64(rows.Len())), nil)
		})
		measure("loop", func() {
			for _, p := range c.payloads {
				if _, err := c.loop(p); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
