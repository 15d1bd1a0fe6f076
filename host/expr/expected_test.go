// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

// expectation is a line of testdata/expected.ndjson, which expected.py made. A case is the arguments and then the result.
type expectation struct {
	Function, Source string
	Types            []string
	// Tolerance is relative; without it floats agree bit for bit.
	Tolerance float64
	Cases     [][]any
}

// expectedValue reads a cell: numbers are written as text, and a failure as {"fails": kind}.
func expectedValue(cell any, k types.Scalar) any {
	switch v := cell.(type) {
	case map[string]any:
		return map[any]expr.Kind{"overflow": expr.Overflow, "invalid_argument": expr.InvalidArgument}[v["fails"]]
	case []any:
		items := []string{}
		for _, item := range v {
			items = append(items, item.(string))
		}
		return items
	case string:
		if k.Float() {
			cell, _ = strconv.ParseFloat(v, 64)
		}
		cell, _ = convert(cell, k)
	}
	return cell
}

func TestExpectedValues(t *testing.T) {
	text, err := os.ReadFile("testdata/expected.ndjson")
	if err != nil || len(text) == 0 {
		t.Fatal("no expected values:", err)
	}
	for line := range bytes.Lines(text) {
		var e expectation
		require.NoError(t, json.Unmarshal(line, &e))
		cols, names := make([]col, len(e.Types)), make([]string, len(e.Types))
		for i, word := range e.Types {
			kind, _ := types.ParseScalar(word)
			names[i] = "a" + strconv.Itoa(i)
			cols[i] = col{name: names[i], kind: cmp.Or(kind, types.Vec), optional: true}
			for _, c := range e.Cases {
				cols[i].values = append(cols[i].values, expectedValue(c[i], cols[i].kind))
			}
		}
		n := len(cols) - 1
		for row, got := range newWorld(cols[:n]...).run(t, e.Function+"("+strings.Join(names[:n], ", ")+")") {
			want := cols[n].values[row]
			x, gotFloat := got.(float64)
			y, _ := want.(float64)
			if near := gotFloat && math.Abs(x-y) < e.Tolerance*math.Abs(y); !near && !same(got, want) {
				t.Errorf("%s%v of %q is %v; %s says %v", e.Function, e.Types[:n], e.Cases[row][:n], got, e.Source, want)
			}
		}
	}
}
