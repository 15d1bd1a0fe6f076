// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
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
