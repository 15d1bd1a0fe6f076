// SPDX-License-Identifier: Apache-2.0

package hashmap_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/operator/hashmap"
	"github.com/nervix-go/nervix/test/kit/columns"
)

func plan(t *testing.T, format, mode string) *model.HashMap {
	t.Helper()
	definitions := nspltest.Parse[ast.Definition](t, fmt.Sprintf(`CREATE RESOURCE r; CREATE SCHEMA s (k I64, v STRING OPTIONAL);
CREATE WIRE %[1]s SCHEMA w MODE %[2]s (k INTEGER, v STRING OPTIONAL);
CREATE CODEC c FROM WIRE %[1]s SCHEMA w TO SCHEMA s;
CREATE HASH MAP m KEY k FROM RESOURCE r VERSION 1 PATH 'f' DECODE USING c;`, format, mode))
	graph, invalid := model.Build("d", definitions)
	if len(invalid) > 0 {
		t.Fatal(invalid)
	}
	return graph.HashMap("m")
}

func TestLoad(t *testing.T) {
	json, csv := plan(t, "JSON", "STRICT"), plan(t, "CSV", "LOOSE HEADER")
	var long strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&long, `{"k":%d,"v":"v%d"}`+"\n", i%15_000, i)
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	fmt.Fprint(w, long.String())
	w.Close()
	for _, c := range []struct {
		name string
		plan *model.HashMap
		file string
		want string // the number of entries and the record of key 7, or part of the error
	}{
		{"empty", json, "", "0"},
		{"blank lines", json, "\n{\"k\":7}\r\n\n", `1 {"k":7,"v":null}`},
		{"array", json, `[{"k":7}]`, "EACH"},
		{"the last counts", json, long.String(), `15000 {"k":7,"v":"v15007"}`},
		{"gzip", json, packed.String(), `15000 {"k":7,"v":"v15007"}`},
		{"spreadsheet", csv, "\ufeffV;K\r\n\"a;b\";7\r\n;\r\n", `1 {"k":7,"v":"a;b"}`},
		{"bad line", json, long.String() + "\n" + `{"k":"secret"}`, "line 20002: "},
		{"unfinished", json, `{"k":7,"v":"secret`, "line 1: "},
		{"missing column", csv, "v\nsecret\n", "line 2: "},
		{"truncated archive", json, packed.String()[:packed.Len()/2], "EOF"},
	} {
		index, err := hashmap.Load(c.plan, strings.NewReader(c.file))
		if err != nil {
			if got := err.Error(); !strings.Contains(got, c.want) || strings.Contains(got, "secret") {
				t.Errorf("%s: %v", c.name, err)
			}
			continue
		}
		got := fmt.Append(nil, index.Len())
		if row, ok := index.Find(columns.Build(types.Of(types.I64), []any{int64(7)}, 0)); ok {
			got = batch.AppendMaskedJSON(append(got, ' '), c.plan.Table.Schema, index.Columns(), row)
		}
		if string(got) != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
