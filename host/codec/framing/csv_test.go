// SPDX-License-Identifier: Apache-2.0

package framing

import (
	"encoding/binary"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// cutAll returns the records of input that is read step bytes at a time, as "line:text".
func cutAll(s *Splitter, input string, step int) (records []string) {
	var data []byte
	for state := More; ; {
		size, r := s.Next(data, state)
		switch data = data[size:]; {
		case r != nil && r.Blank:
			records = append(records, "blank")
		case r != nil && r.TooLong:
			records = append(records, fmt.Sprint(r.Line, ":too long"))
		case r != nil && r.Truncated:
			records = append(records, fmt.Sprint(r.Line, ":truncated"))
		case r != nil:
			records = append(records, fmt.Sprintf("%d:%s", r.Line, r.Text))
		case size > 0:
		case state == Ended:
			return records
		case input == "":
			state = Ended
		default:
			n := min(step, len(input))
			data, input = append(data, input[:n]...), input[n:]
		}
	}
}

var named = CSV{Header: true, Names: []string{"a", "b"}}

var csvCases = []struct {
	dialect       CSV
	input, layout string
	records       []string
}{
	{named, "a,b\r\n1,\"x\r\ny\"\r\n\r\n,\r\n2,z", "sep=,\na,b", []string{"2:1,\"x\r\ny\"", "blank", "blank", "6:2,z"}},
	{named, "\ufeff\"a\nx\";b\n1;\"\n\"\n", "\ufeffsep=;\n\"a\nx\";b", []string{"3:1;\"\n\""}},
	{named, "x, y, z;A; b \n1,\"2;3\n", "sep=;\nx, y, z;A; b ", []string{"2:1,\"2;3"}},
	{named, "\"sep=|\"\r\n\na|b\n1|2\n", "sep=|\na|b", []string{"4:1|2"}},
	{named, "a,b\n5\" disk,1\n\"\"\"\n\",2\n", "sep=,\na,b", []string{"2:5\" disk,1", "3:\"\"\"\n\",2"}},
	// A stray quote costs one line, whether the input, the limit or another quote ends its field.
	{named, "a,b\n1,\"x\n2,y\n", "sep=,\na,b", []string{"2:1,\"x", "3:2,y"}},
	{named, "a,b\n1,\"x\n2,\"y\"\n", "sep=,\na,b", []string{"2:1,\"x", "3:2,\"y\""}},
	{named, "a,b\n1,\"x\n2,0123456789abcdef\n3,0123456789abcdef\n4,y\"\n", "sep=,\na,b",
		[]string{"2:1,\"x", "3:2,0123456789abcdef", "4:3,0123456789abcdef", "5:4,y\""}},
	{named, "a,b\n1,\"" + strings.Repeat("x", 50) + "\n2,y\n", "sep=,\na,b", []string{"2:too long", "3:2,y"}},
	{named, "1,2\n", "sep=,\n1,2", []string{"1:1,2"}},
	{CSV{Header: true, SkipRows: 2}, "sep=;\n\"T\nU\";\n\n;\na;b\n1;2\n", "sep=;\na;b", []string{"7:1;2"}},
	{CSV{KeepEmpty: true}, "\ufeff\"\n\",1\n,\n \n", "\ufeffsep=,\n", []string{"1:\"\n\",1", "3:,", "blank"}},
}

func TestCSV(t *testing.T) {
	for _, c := range csvCases {
		for _, step := range []int{1, 3, 1000} {
			s := &Splitter{Kind: c.dialect.Kind(), Limit: 30}
			if got := cutAll(s, c.input, step); !slices.Equal(got, c.records) || string(s.Layout()) != c.layout {
				t.Errorf("%q in steps of %d: %q with layout %q", c.input, step, got, s.Layout())
			}
		}
	}
}

// Each of these lines opens a quote, also when it is read inside one. Searching from each to the
// limit would take hours.
func TestOpenQuotesTakeLinearTime(t *testing.T) {
	const lines = 400_000
	s := &Splitter{Kind: "csv", Limit: 1 << 20}
	if got := cutAll(s, strings.Repeat("x\",\"\n", lines), 64<<10); len(got) != lines {
		t.Errorf("%d records", len(got))
	}
}

func TestDelimited(t *testing.T) {
	frame := func(records ...string) (text string) {
		for _, r := range records {
			text += string(binary.AppendUvarint(nil, uint64(len(r)))) + r
		}
		return text
	}
	for _, c := range []struct {
		kind    Kind
		input   string
		records []string
	}{
		{Delimited, frame("a\n", "", strings.Repeat("x", 200), "\x00"), []string{"1:a\n", "2:", "3:too long", "4:\x00"}},
		{Delimited, frame("a", "bcd")[:4], []string{"1:a", "2:truncated"}},
		{Delimited, strings.Repeat("\xff", 11) + frame("a"), []string{"1:truncated"}},
		{Avro, frame("schema", "a"), []string{"1:a"}},
	} {
		for _, step := range []int{1, 1000} {
			if got := cutAll(&Splitter{Kind: c.kind, Limit: 30}, c.input, step); !slices.Equal(got, c.records) {
				t.Errorf("%q in steps of %d: %q", c.input, step, got)
			}
		}
	}
}

// Records do not depend on how the input is read, Ordinary agrees with Next, and well-formed input
// has the rows that encoding/csv finds.
func FuzzCSV(f *testing.F) {
	for _, c := range csvCases {
		f.Add(c.input, uint8(0), uint8(30))
	}
	f.Fuzz(func(t *testing.T, input string, step, limit uint8) {
		for _, kind := range []Kind{named.Kind(), "csv", Delimited} {
			whole := cutAll(&Splitter{Kind: kind, Limit: int(limit)}, input, len(input))
			if got := cutAll(&Splitter{Kind: kind, Limit: int(limit)}, input, int(step)+1); !slices.Equal(got, whole) {
				t.Fatalf("%s: %q, but read at once %q", kind, got, whole)
			}
		}
		s := &Splitter{Kind: "csv", Limit: len(input) + 10}
		cutAll(s, "x\n", 2)
		first, _, _ := strings.Cut(input, "\n")
		ordinary := s.Ordinary()([]byte(first + "\n"))
		got := slices.DeleteFunc(cutAll(s, input, len(input)), func(r string) bool { return r == "blank" })
		if ordinary && (len(got) == 0 || strings.TrimSuffix(got[0], "\r") != strings.TrimSuffix("2:"+first, "\r")) &&
			!strings.HasSuffix(first, "\r") && !strings.Contains(first, bom) {
			t.Fatalf("an ordinary line gives %q", got)
		}
		reader := csv.NewReader(strings.NewReader(input))
		reader.FieldsPerRecord = -1
		rows, err := reader.ReadAll()
		blank := func(row []string) bool { return strings.Trim(strings.Join(row, ""), " \t\r\n\x1a") == "" }
		if err == nil && !slices.ContainsFunc(rows, blank) && len(rows) != len(got) && !strings.Contains(input, bom) {
			t.Fatalf("%q, but encoding/csv reads %q", got, rows)
		}
	})
}
