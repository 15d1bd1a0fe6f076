// SPDX-License-Identifier: Apache-2.0

package httpconn

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/test/kit/require"
)

func success(kind, result string) string {
	return `{"status":"success","data":{"resultType":"` + kind + `","result":` + result + `}}`
}

const atOne = `"timestamp":"1970-01-01T00:00:01Z"}`

// flattenCases map a response to its rows, or to "error".
var flattenCases = map[string]string{
	success("vector", `[]`):   "",
	success("vector", `null`): "",
	success("vector", `[{"metric":{"a":"\"é"},"value":[1780000000.123,"1e21"]}]`): `{"a":"\"é","value":1000000000000000000000,` +
		`"timestamp":"2026-05-28T20:26:40.123Z"}`,
	success("vector", `[{"metric":{},"value":[1,"NaN"]},{"metric":{ },"value":[ 1 , "-Inf" ]}]`): `{"value":null,` + atOne +
		` {"value":null,` + atOne,
	success("vector", `[{"metric":{"value":"a","exported_value":"b","x":"timestamp"},"value":[1,"-0.5"]}]`): `{"exported_exported_value":"a",` +
		`"exported_value":"b","x":"timestamp","value":-0.5,` + atOne,
	success("vector", `[{"metric":{},"histogram":[1,{"count":"1","sum":"2"}]},{"value":[1,"2"]}]`): ` {"value":2,` + atOne,
	success("matrix", `[{"metric":{"a":"b"},"values":[[1,"1"],[2,"2"]]}]`): `{"a":"b","value":1,` + atOne +
		` {"a":"b","value":2,"timestamp":"1970-01-01T00:00:02Z"}`,
	success("scalar", `[1,"3"]`):                  `{"value":3,` + atOne,
	success("string", `[1,"a,\"b"]`):              `{"value":"a,\"b",` + atOne,
	success("scalar", `[1,"x"]`):                  "error",
	success("scalar", `[1e30,"1"]`):               "error",
	success("scalar", `[1,"1","2"]`):              "error",
	success("vector", `[{"metric":{}}]`):          "error",
	success("vector", `[{"value":[1,"1"]}]`)[:60]: "error",
	`{"hello":1}`:                                 "error",
	"<html>":                                      "error",
}

func flattened(response string) ([]string, error) {
	result, err := flatten([]byte(response))
	var rows []string
	for c := (sampleCursor{rest: result.samples}); !c.Done(); {
		_, object := c.next()
		rows = append(rows, string(object))
	}
	return rows, err
}

func TestFlatten(t *testing.T) {
	for response, want := range flattenCases {
		rows, err := flattened(response)
		got := strings.Join(rows, " ")
		if err != nil {
			got = "error"
		}
		if got != want {
			t.Errorf("%s\n got %s\nwant %s", response, got, want)
		}
	}
}

func FuzzFlatten(f *testing.F) {
	for response := range flattenCases {
		f.Add(response)
	}
	f.Fuzz(func(t *testing.T, response string) {
		rows, _ := flattened(response)
		for _, row := range rows {
			if row != "" && json.Valid([]byte(response)) && !json.Valid([]byte(row)) {
				t.Errorf("the row %s is not JSON", row)
			}
		}
	})
}

func TestWarningsOfTheServerAreReported(t *testing.T) {
	warnings := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"warnings":[%s],%s`, <-warnings, success("vector", "[]")[1:])
	}))
	defer server.Close()
	p := Prometheus().Source().(*prometheus)
	_, err := p.Open(t.Context(), sdk.SourceRequest{
		Client: map[string]string{"addr": server.URL, "timeout_ms": "60000"}, Format: sdk.Format{Name: "json"},
		Environment: sdk.Environment{Log: slog.New(slog.DiscardHandler)},
	})
	require.NoError(t, err)
	defer p.Close()

	const down = `"remote_read: connection refused"`
	for n, step := range []struct {
		warnings string
		reported bool
	}{{"", false}, {down, true}, {down, false}, {"", false}, {down, true}} {
		warnings <- step.warnings
		require.NoError(t, p.Poll(t.Context(), time.Unix(1, 0)))
		var got, want sdk.Batch
		require.NoError(t, p.Report(&got))
		if step.reported {
			want.UnreadHarmless("the query's result", "it may lack samples from 1970-01-01T00:00:01Z on, because "+
				p.endpoint.Host+" has warned: remote_read: connection refused")
		}
		if !reflect.DeepEqual(&got, &want) {
			t.Errorf("poll %d: want a report: %t", n, step.reported)
		}
	}
}
