// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"encoding/csv"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/charset"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

// bind takes fields such as "id I64, name STRING?"; the question mark means OPTIONAL.
func bind(t testing.TB, o Options, fields string) *Plan {
	var wire []binding.Field
	var internal []types.Field
	var times []binding.Time
	for declared := range strings.SplitSeq(fields, ", ") {
		name, kind, _ := strings.Cut(declared, " ")
		kind, optional := strings.CutSuffix(kind, "?")
		scalar, _ := types.ParseScalar(kind)
		wire = append(wire, binding.Field{Name: name, Type: wireType(scalar), Optional: optional})
		internal = append(internal, types.Field{Name: ident.Name(name), Type: types.Of(scalar), Optional: optional})
		if scalar == types.Datetime {
			times = append(times, binding.Time{Field: ident.Name(name)})
		}
	}
	p, bad := Bind(o, wire, types.NewSchema("s", internal), times)
	if p == nil {
		t.Fatal(bad)
	}
	return p
}

func payloadColumn(texts ...string) *array.Binary {
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	b.AppendStringValues(texts, nil)
	return b.NewBinaryArray()
}

// readStream splits and decodes a stream.
func readStream(t testing.TB, p *Plan, text string) codec.Decoded {
	split := framing.Splitter{Kind: p.Format().Framing, Limit: 1 << 20}
	var rows []string
	for data := []byte(text); len(data) > 0; {
		size, r := split.Next(data, framing.Ended)
		if data = data[size:]; r != nil && !r.Blank {
			rows = append(rows, string(r.Text))
		}
	}
	return decode(t, p, split.Layout(), rows...)
}

func decode(t testing.TB, p *Plan, layout []byte, rows ...string) codec.Decoded {
	d := p.NewDecoder().(codec.LayoutDecoder)
	d.SetLayout(layout)
	out, err := d.Decode(memory.DefaultAllocator, payloadColumn(rows...), nil)
	if err != nil || out.Len()+len(out.Rejects) != len(rows) {
		t.Fatalf("%d rows and %d rejects of %d: %v", out.Len(), len(out.Rejects), len(rows), err)
	}
	return out
}

// show returns a line for each row, with | between the values, and then the rejects.
func show(d codec.Decoded) string {
	var lines []string
	for r := range d.Rows {
		var values []string
		for _, c := range d.Columns {
			values = append(values, c.ValueStr(r))
		}
		lines = append(lines, strings.Join(values, "|"))
	}
	for _, r := range d.Rejects {
		lines = append(lines, "error: "+r.Text)
	}
	return strings.Join(lines, "\n")
}

func encode(t testing.TB, p *Plan, columns []arrow.Array) (text string, rejects []codec.Reject) {
	record := array.NewRecordBatch(p.schema.Arrow(), columns, int64(columns[0].Len()))
	out, err := p.NewEncoder().Encode(memory.DefaultAllocator, record, nil)
	require.NoError(t, err)
	if p.Header {
		text = string(p.header) + "\n"
	}
	for i := range out.Rows {
		text += out.Payloads.ValueString(i) + "\n"
	}
	return text, out.Rejects
}

var (
	header = Options{Header: true}
	strict = Options{Header: true, Strict: true}
	german = Options{Header: true, DecimalComma: true}
	ansi   = Options{Header: true, Charset: charset.Windows1252}
)

func encoded(name string) Options {
	found, _ := charset.Lookup(name)
	return Options{Header: true, Charset: found}
}

const person = "id I64, name STRING?"

// In want, "..." stands for any text.
var decodings = []struct {
	options             Options
	fields, input, want string
}{
	{header, person, "\ufeff \"NAME\" ;x; Id\r\n\"a;\"\"b\"\"\";;1\r\n;;\r\n\"\";;2\r\n;;3\r\n a\" ;;4", "1|a;\"b\"\n2|\n3|(null)\n4| a\" "},
	{header, person, "id\n1\n", "1|(null)"},
	{header, person, "id,ID,name\n1,2,a\n", "1|a"},
	{header, person, "id,id\n1,2\n", `error: the header has no unique column "id"...`},
	{header, person, "id,name\n1\n2,a,b\n3,c\n", "3|c\nerror: the row has 1 field, but the header has 2\nerror: the row has 3 fields..."},
	{header, person, "id,name\n1,\"a\"b\n2,\"c\n", "error: text follows a closing quote...\nerror: the quote at byte 2 is not closed"},
	{header, person, "id,name\n,a\nid,name\n", "error: field \"id\" (column 1) is empty...\nerror: the row repeats the header..."},
	{header, "a STRING, b STRING", "a,b\r\na,b\r\n\ufeffa,b\r\n\"a\",b\r\n1,2\r", "a|b\n1|2\nerror: the row repeats...\nerror: the row repeats..."},
	{header, "a STRING", "a\na\n", "a"},
	{Options{Header: true, SkipRows: 1}, person, "Title\nsep=:\nid:name\n1:a\n", "1|a"},
	{Options{}, "a STRING", "\ufeffx\n\ufeff\"y\"\n", "x\ny"},
	{header, person, "name\na\n", `error: the header has no column "id"...`},
	{header, person, "Report\nid,name\n", "error: row 1 is taken as the header...SKIP ROWS n...\nerror: row 1..."},
	{header, person, "id:name\n1:a\n", "error: the header is separated by ':'...DELIMITER ':'..."},
	{Options{Header: true, Delimiter: ','}, "id I64?, name STRING?", "id;name\n1;a\n", "error: ...DELIMITER ';'..."},
	{header, "id I64, full_name STRING?", "id,Full name\n1,a\n", "error: ...column 2 has a similar name...COLUMN..."},
	{strict, person, "id,name,x\n1,a,b\n", "error: column 3 of the header is not in the wire schema (MODE STRICT)"},
	{strict, person, "id,name,\n1,a,\n2,b,c\n", "1|a\nerror: column 3 has a value but no name..."},
	{Options{}, person, "1,a,x\n2\n", "1|a\n2|(null)"},
	{Options{Strict: true}, person, "1,a,x\nid,name\n", "error: the row has 3 fields...\nerror: the row is a header...HEADER"},
	{Options{}, "a STRING, b STRING?", "x;y\n", "error: the row is separated by ';'...DELIMITER ';'"},
	{header, "a I8?, b U64?", "a,b\n-128,18446744073709551615\n+5,007\n5.0,\"\"\n,\n", "-128|18446744073709551615\n5|7\n5|(null)\n(null)|(null)"},
	{header, "a I8, b U64", "a,b\n128,0\n0,-1\n0,18446744073709551616\n", "error: ...range of I8\nerror: ...range of U64\nerror: ...range of U64"},
	{header, "a I64", "a\n1.000\n1.2E+15\n 1\n-\n", "error: ...thousands separator\nerror: ...exponent...\nerror: ...spaces...\nerror: ...no digits..."},
	{header, "a F64, b F32", "a,b\n-.5,0.1\n1e3,2.\n", "-0.5|0.1\n1000|2"},
	{header, "a F64", "a\nNaN\n0x1p2\n1_0\n1e999\n.\n", "error: ...no digits...\nerror: ...other text...\nerror: ...other text...\nerror: ...range of F64\nerror: ...NUMBER..."},
	{header, "a F64, b F64", "a;b\n1,5;2\n1.234,5;2\n", "error: ...DECIMAL ','...\nerror: ...thousands separators..."},
	{german, "a F64", "a\n1,5\n-1,5e2\n1.234\n", "1.5\n-150\nerror: ...could be a thousands separator..."},
	{header, "a BOOL", "a\nTRUE\nFalse\n1\n", "true\nfalse\nerror: ...true or false..."},
	{header, "a BYTES", "a\nAP8=\nAP8\n\"AP\n8=\"\n", "AP8=\nerror: ...base64\nerror: ...base64"},
	{header, "a DATETIME", "a\n31.01.2026\n", "error: ...ENCODE a AS FORMAT '%d.%m.%Y'..."},
	{header, person, "id,name\n1,K\xf6ln\n2,Köln\n", "2|Köln\nerror: ...not valid UTF-8...ENCODING 'windows-1252'..."},
	{ansi, person, "id,name\n1,\x80 \x84Gru\xdf\x93\n2,Köln\n", "1|€ „Gruß“\nerror: ...is UTF-8...remove ENCODING..."},
	{ansi, person, "id,name\n1,\x81\n", "1|\u0081"},
	{encoded("CP1251"), person, "id,name\n1,\xc2\xb3\n2,\x98\n", "1|Ві\nerror: ...not valid windows-1251..."},
	{encoded("Shift JIS"), person, "name|id\n\x83|\x95\\|1\n\"\x83\"|2\n", "1|ポ表\nerror: ..."},
	{encoded("gb2312"), person, "id,name\n1,\xd6\xd0\n2,\xd6\n", "1|中\nerror: ...not valid gbk..."},
	{encoded("big5"), person, "name|id\n\xa5||1\n", "1|四"},
	{encoded("cp949"), person, "id,name\n1,\xc7\xd1\n", "1|한"},
	{Options{Header: true, Trim: true}, person, "id,name\n1,a\n2, \"b,\nc\" \nx, \"d,e\"\n", "1|a\n2|b,\nc\nerror: field \"id\"..."},
	{Options{Header: true, IgnoreEmptyRows: true}, "a I64?, b I64?", "a,b\n,\n1,\n", "1|(null)"},
	{header, person, "id,name\n1,a,\n", "error: the row has 3 fields...TRAILING DELIMITERS..."},
	{Options{Header: true, TrailingDelimiters: true}, person, "id,name,\n1,a\n2,,,,\n3\n4,a,,b\nx,a,,,\n",
		"1|a\n2|(null)\nerror: the row has 1 field...\nerror: the row has 4 fields...\nerror: field \"id\"..."},
	{ansi, person, "\ufeffid,name\n1,Köln\n", "1|Köln"},
	{Options{Header: true, Columns: []string{"id", "Größe"}}, person, "id,Gr\xf6\xdfe\n1,a\n", "error: the header is not valid UTF-8...ENCODING..."},
}

func matches(got, want string) bool {
	parts := strings.Split(want, "...")
	got, ok := strings.CutPrefix(got, parts[0])
	for _, part := range parts[1:] {
		var found bool
		_, got, found = strings.Cut(got, part)
		ok = ok && found
	}
	return ok && (got == "" || strings.HasSuffix(want, "..."))
}

func TestDecode(t *testing.T) {
	for _, c := range decodings {
		if got := show(readStream(t, bind(t, c.options, c.fields), c.input)); !matches(got, c.want) {
			t.Errorf("%q:\n%s\nwant\n%s", c.input, got, c.want)
		}
	}
}

// One quote in a batch makes all its rows take the general path.
func TestPlainRowsEqualGeneralRows(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	values := []string{"", "0", "7", "300", "-4", "1234567", "12345678", "123456789", "5.0", "a", "a longer piece of text"}
	for _, fields := range []string{"a I64", "a STRING", "b U8?, a STRING", "a I32?, c I64, z I64?", "c F64, b I64?"} {
		for names, options := range map[string]Options{
			"a,b,c": header, "c,b,a,d,e": header, "b,a,c": {Header: true, Nulls: []string{"7"}},
		} {
			rows := []string{names}
			for range 500 {
				row := make([]string, 1+r.IntN(6))
				for i := range row {
					row[i] = values[r.IntN(len(values))]
				}
				rows = append(rows, strings.Join(row, ","))
			}
			p := bind(t, options, fields)
			plain, general := decode(t, p, []byte(names), rows...), decode(t, p, []byte(names), append(rows, `"`)...)
			general.Rejects = general.Rejects[:len(general.Rejects)-1]
			if plain.Len() == 0 || show(plain) != show(general) {
				t.Errorf("%s from %s: the %d plain rows differ from the %d others", fields, names, plain.Len(), general.Len())
			}
		}
	}
}

func TestMessagesHaveNoHeader(t *testing.T) {
	got := show(decode(t, bind(t, header, person), nil, "1,a", "\ufeff2,\"b\nc\"\r\n", "id,name", "3,a\n4,b", "5", ""))
	const want = "1|a\n2|b\nc\nerror: the row repeats the header...\nerror: ...more than one row...\n" +
		"error: the row has 1 field, but the wire schema has 2\nerror: the payload is empty"
	if !matches(got, want) {
		t.Error(got)
	}
}

func TestIntegerUnixTimeHasNoFraction(t *testing.T) {
	schema := types.NewSchema("s", []types.Field{{Name: "at", Type: types.Of(types.Datetime)}})
	p, _ := Bind(Options{}, []binding.Field{{Name: "at", Type: "INTEGER"}}, schema, []binding.Time{{Field: "at", Epoch: binding.Seconds}})
	if got := show(decode(t, p, nil, "1", "1.5")); !matches(got, "1970-01-01...00:00:01...\nerror: ...with a fraction") {
		t.Error(got)
	}
}

func TestErrorsDoNotQuoteTheInput(t *testing.T) {
	for _, input := range []string{"id,name\nsecret,a\n", "id,name,secret\n1,a,b\n", "secret\n", "id,name\n1,\"secret"} {
		if got := show(readStream(t, bind(t, strict, person), input)); !strings.Contains(got, "error") || strings.Contains(got, "secret") {
			t.Errorf("%q: %s", input, got)
		}
	}
}

func TestEncode(t *testing.T) {
	const all = "a I8, b U64, c F64, d F32, e BOOL, f DATETIME, g BYTES?, h STRING?"
	const rows = "a,b,c,d,e,f,g,h\n-128,18446744073709551615,-0.125,0.1,true,2026-01-02T03:04:05.678+00:00,AP8=,\"x,\"\"\n\"\n" +
		"0,100000000,1e+21,16777216,false,1970-01-01T00:00:00+00:00,,\"\"\n"
	for _, c := range []struct {
		options             Options
		fields, input, want string
	}{
		{header, all, rows, rows},
		{german, "a F64, b STRING", "a,b\n1.5,\"x,y\"\n1e-7,x;y\n", "a;b\n1,5;x,y\n1e-07;\"x;y\"\n"},
		{Options{DecimalComma: true, Delimiter: ','}, "a F64", "a\n1.5\n", "\"1,5\"\n"},
		{Options{EscapeFormulas: true}, "a I64, b STRING", "a,b\n-1,=1+1\n1,\" @x,\"\n1,a=b\n", "-1,'=1+1\n1,\"' @x,\"\n1,a=b\n"},
		{Options{EscapeFormulas: true}, "a STRING", "a\n+1\n-1\n\tx\n\"\nx\"\n", "'+1\n'-1\n'\tx\n\"'\nx\"\n"},
		{encoded("sjis"), person, "id,name\n1,ポ\n2,한\n", "id,name\n1,\x83|\nerror: ...shift_jis cannot express..."},
		{ansi, person, "id,name\n1,€ö\n2,名\n", "id,name\n1,\x80\xf6\nerror: ...windows-1252 cannot express..."},
		{header, "a STRING?", "a,b\n ,1\n,1\n", "a\n\" \"\nerror: ...blank line..."},
		{header, "a STRING, b STRING", "b,a\n\"b\",a\n", "a,b\n\"a\",b\n"},
		{header, "a I64?", "a,b\n,1\n", "a\n\"\"\n"},
	} {
		got, rejects := encode(t, bind(t, c.options, c.fields), readStream(t, bind(t, header, c.fields), c.input).Columns)
		for _, r := range rejects {
			got += "error: " + r.Text
		}
		if !matches(got, c.want) {
			t.Errorf("%q:\n%q\nwant\n%q", c.input, got, c.want)
		}
	}
}

// Any input is decoded or rejected, and what was decoded survives being written and read again.
func FuzzDecode(f *testing.F) {
	for i, c := range decodings {
		f.Add(uint8(i), c.input)
	}
	f.Fuzz(func(t *testing.T, which uint8, input string) {
		c := decodings[int(which)%len(decodings)]
		p := bind(t, c.options, c.fields)
		decode(t, p, nil, input)
		first := readStream(t, p, input)
		text, rejects := encode(t, p, first.Columns)
		if first.Rejects = nil; len(rejects) > 0 || p.Charset != nil || p.IgnoreEmptyRows || !p.Header || p.SkipRows > 0 {
			return
		}
		if again := readStream(t, p, text); show(again) != show(first) {
			t.Fatalf("%q is read as\n%s\nwant\n%s", text, show(again), show(first))
		}
	})
}

// Values are written so that both this codec and the standard library read them back.
func FuzzValues(f *testing.F) {
	f.Add(" ", "", int64(math.MinInt64), 0.1)
	f.Add("\"a\"\n", "\r", int64(99999999), -1234.5)
	f.Add("\x00", ",", int64(0), math.Inf(1))
	f.Fuzz(func(t *testing.T, a, b string, n int64, x float64) {
		p := bind(t, header, "a STRING, b STRING, n I64, x F64")
		set := column.NewSet(p.schema)
		set[0].AppendBytes([]byte(a))
		set[1].AppendBytes([]byte(b))
		set[2].AppendInt(n)
		set[3].AppendFloat(x)
		columns, _ := set.Finish(memory.DefaultAllocator)
		text, rejects := encode(t, p, columns)
		if writable := x-x == 0 && utf8.ValidString(a) && utf8.ValidString(b); writable != (len(rejects) == 0) {
			t.Fatal(rejects)
		} else if !writable {
			return
		}
		if got, want := show(readStream(t, p, text)), show(codec.Decoded{Columns: columns, Rows: []int32{0}}); got != want {
			t.Fatalf("%q is read as %q, want %q", text, got, want)
		}
		rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
		require.NoError(t, err)
		lf := strings.NewReplacer("\r\n", "\n") // encoding/csv does this inside quotes
		y, _ := strconv.ParseFloat(rows[1][3], 64)
		if !slices.Equal(rows[1][:3], []string{lf.Replace(a), lf.Replace(b), fmt.Sprint(n)}) || y != x {
			t.Fatalf("%q is read as %q", text, rows)
		}
	})
}

func BenchmarkCodec(b *testing.B) {
	p := bind(b, header, "id I64, device STRING, at DATETIME, value F64, ok BOOL, message STRING")
	rows := make([]string, codec.GroupRows)
	for i := range rows {
		rows[i] = fmt.Sprintf("%d,dev-%04d,2026-01-01T00:00:%02dZ,%.3f,%t,%s",
			i*977, i, i%60, float64(i)*0.097, i%3 == 0, strings.Repeat("alpha ", 8+i%7))
	}
	payloads, d, e := payloadColumn(rows...), p.NewDecoder(), p.NewEncoder()
	record := array.NewRecordBatch(p.schema.Arrow(), decode(b, p, nil, rows...).Columns, codec.GroupRows)
	d.(codec.LayoutDecoder).SetLayout(p.header)
	for name, run := range map[string]func(){
		"decode": func() { _, _ = d.Decode(memory.DefaultAllocator, payloads, nil) },
		"encode": func() { _, _ = e.Encode(memory.DefaultAllocator, record, nil) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*codec.GroupRows), "ns/row")
		})
	}
}
