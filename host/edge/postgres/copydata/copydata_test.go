// SPDX-License-Identifier: Apache-2.0

package copydata

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query"
)

var columns = []query.Column{{Name: "s", Type: types.Of(types.String)}, {Name: "n", Type: types.Of(types.I64)}}

// layout reads options such as "format=csv header=true".
func layout(options string) (*Layout, error) {
	statement := &query.Copy{FromClient: true, Options: map[string][]string{}}
	for option := range strings.FieldsSeq(options) {
		name, value, _ := strings.Cut(option, "=")
		statement.Options[name] = []string{value}
	}
	return NewLayout(statement, columns)
}

func convert(data, from, to string) (string, error) {
	source, err := layout(from)
	if err != nil {
		return "", err
	}
	target, _ := layout(to)
	r, w := NewReader(source, iotest.OneByteReader(strings.NewReader(data))), NewWriter(target)
	out := w.Header()
	for {
		rows, err := r.Next()
		if err == io.EOF {
			return string(append(out, w.Trailer()...)), nil
		}
		if err != nil {
			return "", err
		}
		for i := range int(rows.NumRows()) {
			out = w.AppendRow(out, rows.Columns(), i)
		}
	}
}

const (
	csv         = "format=csv "
	binaryStart = binarySignature + "\x00\x00\x00\x00\x00\x00\x00\x00"
)

// want is the rows in the text format, or a part of the error.
var samples = []struct{ options, data, want string }{
	{"", "\\101\\x42\\xg\\n\\\t\t1\r\n\\N\t\\N\n\\.\n", "ABxg\\n\\t\t1\n\\N\t\\N\n"},
	{"", "a\t1\n\\.\nb\t2\n", "line 2: there is data after the end marker"},
	{"", "a\t1\nb\rc\t2\n", "line 2: the line break differs"},
	{csv, "\ufeffa,1\r\"\",\r,2", "a\t1\n\t\\N\n\\N\t2\n"},
	{csv, "\"\ufeff\"\"a\",1", "\\\ufeff\"a\t1\n"},
	{csv, "\"a\nb\",1\nc,x\n", "line 3, column `n`: the text is not a valid I64"},
	{csv, "a,1\nb,x\n\xff,2\nc\n", "line 2, column `n`"},
	{csv, "a,1\n\xff,x\nb,x\n", "line 2, column `s`"},
	{csv, strings.Repeat("a,1\n", 600) + "b,x\n", "line 601, column `n`"},
	{csv, "\"a,1\n", "a quote is not closed"},
	{csv, "a;1\n", "`n` is missing"},
	{csv, "a,1,\n", "more than 2 fields"},
	{csv, "\xff\xfea\x00", "UTF-16"},
	{csv + "header=match", "n,s\n", "field 1 of the header is not `s`"},
	{csv + "force_not_null=s force_null=n", `,""`, "\t\\N\n"},
	{csv + `quote=' escape=\`, `'a\'\\',1`, "a'\\\\\t1\n"},
	{csv + "quote=,", "", "must differ"},
	{"format=binary header=true", "", "no option `header`"},
	{"format=binary", binaryStart + "\x00\x02\xff\xff\xff\xff\x00\x00\x00\x04\xff\xff\xff\xfe", "\\N\t-2\n"},
	{"format=binary", binaryStart + "\x00\x02\x00\x00\x00\x00\xff\xff\xff\xff", "\t\\N\n"},
	{"format=binary", binaryStart + "\x00\x02\x00\x00\x00\x05a", "ends inside a row"},
	{"format=binary", binaryStart + "\x00\x02\x7f\x00\x00\x00", "64 MiB"},
}

func TestRead(t *testing.T) {
	for _, s := range samples {
		got, err := convert(s.data, s.options, "")
		if got != s.want && !strings.Contains(fmt.Sprint(err), s.want) {
			t.Errorf("%s %q: got %q, %v; want %q", s.options, s.data, got, err, s.want)
		}
	}
}

func TestFieldsOutlastLaterRowsOfTheirBlock(t *testing.T) {
	var data strings.Builder
	for i := range 2 * batchRows {
		length := i % 7
		if i%1000 == 999 {
			length = 3 * blockBytes
		}
		fmt.Fprintf(&data, "%s\t%d\n", strings.Repeat("x", length), i)
	}
	if got, err := convert(data.String(), "", ""); got != data.String() {
		t.Errorf("the rows have changed: %v", err)
	}
}

// Input that breaks off must never pass for complete data.
func TestInputFails(t *testing.T) {
	for _, options := range []string{"", csv + "header=true", "format=binary"} {
		data, _ := convert("a\t12\n", "", options)
		l, _ := layout(options)
		for end := range len(data) + 1 {
			r := NewReader(l, io.MultiReader(strings.NewReader(data[:end]), iotest.ErrReader(io.ErrClosedPipe)))
			if _, err := r.Next(); err != io.ErrClosedPipe {
				t.Errorf("%q: got %v", data[:end], err)
			}
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	for _, s := range samples {
		f.Add(s.options, s.data)
	}
	f.Fuzz(func(t *testing.T, options, data string) {
		want, err := convert(data, options, "")
		if err != nil {
			return
		}
		for _, via := range []string{"delimiter=|", csv, csv + `header=match escape=\ null=a`, "format=binary"} {
			written, _ := convert(want, "", via)
			if got, err := convert(written, via, ""); got != want {
				t.Errorf("%s: %q became %q, %v", via, want, got, err)
			}
		}
	})
}
