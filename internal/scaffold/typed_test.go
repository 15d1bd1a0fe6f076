// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/textstream"
)

func TestFilesThatStateTheirSchema(t *testing.T) {
	const avro = `{"type":"record","name":"r","fields":[{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
		{"name":"buyer","type":["null",{"type":"record","name":"b","fields":[{"name":"name","type":"string"}]}]},
		{"name":"m","type":{"type":"map","values":"int"}}, {"name":"labels","type":["int","string"]}]}`
	o := Options{Input: "year=2025/a", Output: "out", ParquetColumns: func() ([]Column, error) {
		return []Column{{Name: "Sold At", Type: "DATETIME"}, {Name: "labels"}}, nil
	}}
	for input, wanted := range map[string][]string{
		"PAR1\x15": {"(sold_at DATETIME, year I64 OPTIONAL)", "PATHS sold_at = 'Sold At'", "sold_at AS EPOCH MICROSECONDS"},
		string(textstream.AvroHeader([]byte(avro))): {
			"at DATETIME,", "buyer_name STRING OPTIONAL,", "m MAP(STRING, I32),", "year I64 OPTIONAL",
			"at LONG,", "buyer_name STRING PATH ", "m MAP,", "year LONG OPTIONAL",
		},
	} {
		program, notes, err := Generate(strings.NewReader(input), o)
		if err != nil || len(notes) != 1 || !strings.HasSuffix(notes[0], ": labels") {
			t.Fatal(notes, err)
		}
		for _, want := range wanted {
			if !strings.Contains(program, want) {
				t.Errorf("%q is not in:\n%s", want, program)
			}
		}
	}
}

func TestDatesAreWrittenWithoutTime(t *testing.T) {
	const avro = `{"type":"record","name":"r","fields":[{"name":"day","type":{"type":"int","logicalType":"date"}}]}`
	o := Options{Input: "a", Output: "out", ParquetColumns: func() ([]Column, error) {
		return []Column{{Name: "day", Type: "DATETIME", TimeType: sqlDate, SQLType: sqlDate}}, nil
	}}
	for _, input := range []string{"PAR1\x15", string(textstream.AvroHeader([]byte(avro))), "id,day\n1,31.01.2026\n"} {
		program, _, err := Generate(strings.NewReader(input), o)
		if err != nil {
			t.Fatal(err)
		}
		writesDates := strings.Contains(program, "day DATE)") && strings.Contains(program, "ENCODE JSON WITH DATES;")
		if !writesDates || strings.Contains(program, "EPOCH") {
			t.Errorf("the program does not keep the day as a date:\n%s", program)
		}
	}
}

func TestContainersInsideGzip(t *testing.T) {
	generate := func(name string, content []byte) (string, error) {
		var file bytes.Buffer
		w := gzip.NewWriter(&file)
		w.Write(content)
		w.Close()
		program, _, err := Generate(&file, Options{Input: name, Output: "out"})
		return program, err
	}
	avro := textstream.AvroHeader([]byte(`{"type":"record","name":"r","fields":[{"name":"id","type":"long"}]}`))
	program, err := generate("a.avro.gz", avro)
	if err != nil || !strings.Contains(program, "id LONG") {
		t.Errorf("Avro: %v\n%s", err, program)
	}
	_, err = generate("a.parquet.gz", []byte("PAR1\x15\x04"))
	if err == nil || !strings.HasSuffix(err.Error(), "decompress it first") {
		t.Errorf("Parquet: %v", err)
	}
}
