// SPDX-License-Identifier: Apache-2.0

package everytype

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/codectest"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func oneFieldCodec(t *testing.T, format, typ, wire string) *model.Codec {
	return codectest.New(t, fmt.Sprintf(`CREATE SCHEMA s (v %s); CREATE WIRE %s SCHEMA w MODE STRICT %s;
		CREATE CODEC c FROM WIRE %[2]s SCHEMA w TO SCHEMA s`, typ, format, wire), "")
}

func TestDecimalPayloads(t *testing.T) {
	cbor := func(value string) string {
		payload, _ := hex.DecodeString("a16176" + value)
		return string(payload)
	}
	for _, c := range []struct{ format, wire, payload, row, written string }{
		{"JSON", "(v NUMBER)", `{"v":-1255e-3}`, "-1.26", `{"v":-1.26}`},
		{"JSON", "(v NUMBER)", `{"v":"0.5"}`, "0.50", `{"v":0.50}`},
		{"JSON", "(v STRING)", `{"v":"7"}`, "7.00", `{"v":"7.00"}`},
		{"JSON", "(v NUMBER)", `{"v":999.995}`, "!range: DECIMAL(5, 2)", ""},
		{"JSON", "(v NUMBER)", `{"v":"NaN"}`, "!type: not a decimal number", ""},
		{"JSON", "(v NUMBER)", `{"v":true}`, "!type: must be NUMBER", ""},
		{"CSV", "DECIMAL ',' (v NUMBER)", "1,5", "1.50", "1,50"},
		{"CSV", "DECIMAL ',' (v NUMBER)", "1.500", "!type: thousands separator", ""},
		{"CSV", "(v NUMBER)", "1000", "!range: DECIMAL(5, 2)", ""},
		{"CBOR", "(v NUMBER)", cbor("c48221196ab3"), "273.15", cbor("c48221196ab3")},
		{"CBOR", "(v NUMBER)", cbor("20"), "-1.00", cbor("c482213863")},
		{"CBOR", "(v NUMBER)", cbor("c48101"), "!syntax: two integers", ""},
	} {
		codec := oneFieldCodec(t, c.format, "DECIMAL(5, 2)", c.wire)
		payloads := [][]byte{[]byte(c.payload), []byte(c.payload)} // Transcode drops the first
		if got := codectest.Decode(t, codec.NewDecoder(), payloads...)[0]; !codectest.Matches(got, c.row) {
			t.Errorf("%s %q is read as %s, want %s", c.format, c.payload, got, c.row)
		} else if c.written != "" {
			if got := codectest.Transcode(t, codec.NewDecoder(), codec, payloads)[0]; string(got) != c.written {
				t.Errorf("%s %q is written as %q, want %q", c.format, c.payload, got, c.written)
			}
		}
	}
}

// Large batches take the fast paths of the JSON codec.
func TestDecimalJSONAgainstBig(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, scale := range []int{0, 1, 2, 7, 8, 18, 19} {
		codec := oneFieldCodec(t, "JSON", fmt.Sprintf("DECIMAL(%d, %d)", 6+scale, scale), "(v NUMBER)")
		var all, valid [][]byte
		var want []string
		for range 2000 {
			text := big.NewRat((r.Int64N(1<<34)-1<<32)>>r.IntN(34), 997).FloatString(r.IntN(10))
			exact, _ := new(big.Rat).SetString(text)
			exact.SetString(exact.FloatString(scale))
			all = append(all, []byte(`{"v":`+text+`}`))
			if new(big.Rat).Abs(exact).Cmp(big.NewRat(1e6, 1)) < 0 {
				valid, want = append(valid, all[len(all)-1]), append(want, `{"v":`+exact.FloatString(scale)+`}`)
			}
		}
		rejected := strings.Count(strings.Join(codectest.Decode(t, codec.NewDecoder(), all...), " "), "!range")
		if rejected != len(all)-len(valid) {
			t.Errorf("scale %d: %d rows are out of range, want %d", scale, rejected, len(all)-len(valid))
		}
		for i, got := range codectest.Transcode(t, codec.NewDecoder(), codec, valid) {
			if string(got) != want[i+1] {
				t.Fatalf("scale %d: %s is written as %s, want %s", scale, valid[i+1], got, want[i+1])
			}
		}
	}
}

func TestGuestsRejectDecimals(t *testing.T) {
	const module = " USING RESOURCE m VERSION 1 FILE 'm.wasm' MAX FUEL 1000 MAX MEMORY 16MiB "
	for _, definition := range []string{
		"CREATE WASM PROCESSOR p FROM exact" + module + "TO plain ON GLOBAL ERROR LOG",
		"CREATE WASM PROCESSOR p FROM plain" + module + "TO exact ON GLOBAL ERROR LOG",
		"CREATE UDF f WITH WASM_1 ARGS (x VEC<DECIMAL(4, 2)>) RETURNS I64" + module,
	} {
		_, err := codectest.Try(`CREATE RESOURCE m; CREATE SCHEMA a (v DECIMAL(4, 2)); CREATE SCHEMA b (v I64);
			CREATE RELAY exact SCHEMA a UNBRANCHED; CREATE RELAY plain SCHEMA b UNBRANCHED;`+definition, "")
		if err == nil || !strings.Contains(err.Error(), "which WASM modules do not support") {
			t.Errorf("%s: %v", definition, err)
		}
	}
}

func TestDecimalAggregatesByDecimalKey(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Append("in", "Tax Rate,price", "0.2,0.10", "0.07,5", "0.20,-7.25", "0.2,", "0.2,0.1", "0.2,99.99")
	w.Run(`CREATE DOMAIN d; USE d;
		CREATE SCHEMA sale (rate DECIMAL(2, 2) NAMED 'Tax Rate', price DECIMAL(4, 2) OPTIONAL);
		CREATE SCHEMA k (rate DECIMAL(2, 2));
		CREATE SCHEMA total (rate DECIMAL(2, 2) NAMED 'Tax Rate', total DECIMAL(9, 3) OPTIONAL, mean F64 OPTIONAL,
		  picked VEC<DECIMAL(4, 2)> OPTIONAL, top VEC<DECIMAL(4, 2)>, median F64 OPTIONAL);
		CREATE BRANCH b SCHEMA k TTL 2h MAX INSTANCES 4 EVICT LRU;
		CREATE RELAY sales SCHEMA sale BRANCHED BY b;
		CREATE RELAY totals SCHEMA total BRANCHED BY b;
		CREATE INGESTOR i FROM FILE 'in' DECODE CSV TO sales;
		CREATE WINDOW PROCESSOR p FROM sales WIDTH 1h DURATION STEP 1h DURATION MAX STATE SIZE 1MiB
		  TO totals SET rate = branch.rate, total = SUM(price), mean = AVG(price),
		    picked = vec(MIN(price), MAX(price), FIRST(price), ARG_MAX(price, -price)),
		    top = APPROX_TOP_K(price, 2, 32), median = APPROX_QUANTILE(price, 50, 32) WHERE branch.rate > 0.1;
		CREATE EMITTER e FROM totals TO FILE 'out' ENCODE JSON;
		START;`).Must(t)
	const want = `{"Tax Rate":0.20,"total":92.940,"mean":23.235,"picked":[-7.25,99.99,0.10,-7.25],` +
		`"top":[0.10,-7.25],"median":0.1}`
	if got := strings.TrimSpace(w.Read("out")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestInitFindsDecimals(t *testing.T) {
	t.Parallel()
	nodes.Lake(t)
	w := nodes.NewWorkspace(t)
	nodes.NoError(t, os.Mkdir(w.Path("lake"), 0o755))
	w.Append("in", `{"unit price":1,"Unit Price":-12.5}`)
	w.Run(`CREATE DOMAIN d; USE d;
		CREATE SCHEMA s (v DECIMAL(9, 2) NAMED 'Unit Price');
		CREATE WIRE AVRO SCHEMA w MODE STRICT (v BYTES PATH 'unit_price');
		CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA s;
		CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' DECODE JSON TO r;
		CREATE EMITTER a FROM r TO FILE 'out.avro' ENCODE USING c;
		CREATE EMITTER p FROM r TO FILE 'lake/' COMMIT EACH 1h ENCODE PARQUET;
		START;`).Must(t)
	files, _ := filepath.Glob(w.Path("lake/*.parquet"))
	for _, file := range []string{"out.avro", files[0]} {
		program := nodes.Nervix(t, nil, w.Dir, "init", file).Must(t)
		if !strings.Contains(program, "unit_price DECIMAL(9, 2)") {
			t.Errorf("the program for %s is\n%s", file, program)
		}
	}
}
