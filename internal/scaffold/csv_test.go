// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// tables are a file name, its content, and parts of what generate returns for it.
var tables = [][]string{
	{"a.csv", "id,amount,paid,at\n1,2.5,TRUE,2026-01-01T00:00:00Z\n2,,false,2026-01-01T00:00:00Z\n",
		"(id I64, amount F64 OPTIONAL, paid BOOL, at DATETIME);\nCREATE RELAY", "DECODE CSV TO"},
	{"a.csv", "\ufeffsep=;\r\n ID ;Name\r\n1;a\r\n;\r\n", "(id I64, name STRING)", "DECODE CSV TO", "(ID INTEGER, Name STRING)"},
	{"a.csv", "id,name\r1,a\r2,b\r", "(id I64, name STRING)"},
	{"a.csv", "zip,phone,code,big\n01234,+49,12E3,99999999999999999999\n", "(zip STRING, phone STRING, code STRING, big STRING)"},
	{"a.csv", "a,b\n\"\",\"\"\nx,1\n", "(a STRING, b I64 OPTIONAL)"},
	{"a.csv", "Sales;;\n;;\nOrder no.;Day;Total\n1;31.01.2026;1,5\n2;01.02.2026;2,25\n",
		"HEADER DELIMITER ';' SKIP ROWS 2 DECIMAL ','", "order_no INTEGER COLUMN 'Order no.'", "day AS FORMAT '%d.%m.%Y'"},
	{"a.csv", "Report\nCreated,2026-01-31\n\nid,name\n1,a\n2,b\n", "SKIP ROWS 3 (id INTEGER, name STRING)"},
	{"a.csv", "\n\nid,name\n1,a\n", "DECODE CSV TO"},
	{"a.csv", "id,Stra\xdfe\n1,K\xf6ln\n", "ENCODING 'windows-1252'", "COLUMN 'Straße'"},
	{"a.csv", "id,day\n1,01/02/2026\n", "day STRING", "'%d/%m/%Y' or '%m/%d/%Y'"},
	{"a.csv", "id,day\n1,01/02/2026\n2,1/13/2026\n", "day AS FORMAT '%-m/%-d/%Y'"},
	{"a.csv", "id,day\n1,2026-01-02\n", "day DATE", "DECODE CSV TO", "ENCODE JSON WITH DATES"},
	{"a.csv", "id,at\n1,2026-01-02 10:00:00\n", "at STRING", "DECODE CSV TO", "FORMAT '%Y-%m-%d %H:%M:%S"},
	{"a.json", `{"day":"2026-01-02","due":"2026-01-02"}{"due":"soon"}`, "(day DATE OPTIONAL, due STRING)", "WITH DATES"},
	{"a.csv", "id;n\n1;1.234\n", "n STRING", "decimals or thousands"},
	{"a.csv", "id;n\n1;1,234\n", "n STRING", "DECIMAL ','"},
	{"a.csv", "id,n\n1,\"1,219.5\"\n2,7\n", "n STRING", "thousands separators"},
	{"a.csv", "id;n;m\n1;1,234;0,5\n", "n F64"},
	{"a.csv", "amount\n1,5\n2,5\n", "(amount F64)"},
	{"a.csv", "name\nAda\nBob\n\"Li, Wu\"\n", "(name STRING)"},
	{"a.csv", "1,5;a\n2,5;b\n", "MODE STRICT DELIMITER ';' DECIMAL ',' (column_1 NUMBER, column_2 STRING)"},
	{"a.csv", ",a\n0,x\n", "SKIP ROWS 1 (column_1 INTEGER, a STRING)"},
	{"a.csv", "\na,a\n1,2\n", "(a I64, a_2 I64)", "SKIP ROWS 2"},
	{"a.csv", "a,b,\n1,2,\n", "(a I64, b I64)"},
	{"a.csv", "country,2025,2026\nDE,1,2\n", "COLUMN '2025'"},
	{"a.csv", "a,b\n1,2\n3\n4,\"5\n6,7\n", "line 3: the row has 1 fields", "line 4: a quote is not closed"},
	{"a.csv", "a,b\n1,2\n\ufeffa,b\n3,4\n", "(a I64, b I64)", "line 3: the row repeats the header"},
	{"a.csv", "a,b\n1,x\nNA,\\N\n", "(a STRING, b STRING)", "in a; to remove them, use a CSV wire schema with NULL 'NA'", `NULL '\N'`},
	{"a.csv", "a,b,c\n1, 2, x\n3, 4, y\n", "in b, c; to remove them, use a CSV wire schema with TRIM"},
	{"a.csv", "a,b\nx, null\ny, true\n", "with NULL 'null' TRIM"},
	{"a.csv.xz", "name\nAda\n", "CREATE DOMAIN a;", "DECODE CSV TO"},
	{"Year=2030/city=a%2Fb/id=7/a.csv", "id,n\n1,2\n", "(id I64, n I64, year I64 OPTIONAL, city STRING OPTIONAL)"},
	{"day=1/a.csv", "Title\nid,n\n1,2\n", "n INTEGER, day INTEGER OPTIONAL)"},
	{"day=1/a.csv", "1,2\n", "day=.. is not copied"},
	{"month=01/a b=1/a.json", `{"n":1}`, "(n I64, month STRING OPTIONAL)", "a b=.. is not copied"},
	{"day=1/a.json", `{"day":{"n":1}}`, "(day_n I64)"},
	{"day=1/a.json", "[1, 2]", "day=.. is not copied"},
	{"a.csv", "a,b\n", "error: the input has a header but no rows"},
	{"a.csv", "", "error: the input is empty"},
	{"a.tsv", "Title\na\tb\n1\t2\n", `DELIMITER '\t' SKIP ROWS 1`},
	{"export", "id|name\n1|a\n", "DECODE CSV TO"},
	{"app.log", "a,b\nc,d\n", "(line STRING)", "DECODE TEXT TO"},
	{"out", "2026-01-01 12:00:00,123 INFO a\n2026-01-01 12:00:01,456 INFO b\n", "DECODE TEXT TO"},
	{"out", "[2026-01-01 12:00] ready\n", "DECODE TEXT TO"},
	{"out", "[1] ready\n", "DECODE TEXT TO"},
	{"out", "[1, 2]\n", "value"},
	{"app.log", "starting\n{\"a\":1}\n", "DECODE JSON TO"},
	{"out", "<html>", "error: the input looks like XML"},
	{"out", "\x01\xf3\x00\x9a", "error: the input has no valid line of text"},
}

func TestTablesAndLogs(t *testing.T) {
	for _, c := range tables {
		got := generate(t, c[1], Options{Input: c[0]})
		for _, want := range c[2:] {
			if !strings.Contains(got, want) {
				t.Errorf("%q: no %q in\n%s", c[1], want, got)
			}
		}
	}
}

func TestOrdinaryTextGetsNoCleaningNote(t *testing.T) {
	for _, input := range []string{"id,country\n1,DE\n2,NA\n", "id,n\n1,2\n2,\"NA\"\n", "id,name\n1,Ada \n2,Bob\n"} {
		if got := generate(t, input, Options{Input: "a.csv"}); strings.Contains(got, "null markers") {
			t.Errorf("%q gave\n%s", input, got)
		}
	}
}

func TestRandomTablesGiveValidPrograms(t *testing.T) {
	parts := []string{
		",", ",", ";", "\t", "\n", "\n", "\n", "\r", `"`, " ", "a", "A", "é", "\xe9", "'", "$", "1", "0", ".", "true",
		"31.01.2026", "sep=;", "\ufeff", "\x00",
	}
	r := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		var input string
		for range r.IntN(20) {
			input += parts[r.IntN(len(parts))]
		}
		generate(t, input, Options{Format: CSV})
	}
}

func FuzzCSVProgramIsValid(f *testing.F) {
	for _, c := range tables {
		f.Add(c[1])
	}
	f.Fuzz(func(t *testing.T, input string) {
		generate(t, input, Options{Format: CSV})
		generate(t, input, Options{Input: "in"})
	})
}
