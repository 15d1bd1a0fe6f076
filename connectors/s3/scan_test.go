// SPDX-License-Identifier: Apache-2.0

package s3conn

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// Resuming after a record yields exactly the records that follow it, with the same layout.
func TestResume(t *testing.T) {
	var csv, lines, array strings.Builder
	datums, avro := []byte{}, textstream.NewFramer(framing.Avro, []byte(`"string"`))
	const records = 300
	for n := range records {
		text := fmt.Sprint(n, strings.Repeat("x", 1000))
		fmt.Fprintf(&csv, "%d,\"a\n%s\"\r\n", n, text)
		fmt.Fprintf(&lines, "{\"t\":\"%s\"}\n%s", text, strings.Repeat("\n", n%2))
		fmt.Fprintf(&array, `{"t":"%s"},`, text)
		datums = avro.Append(datums, append([]byte{0xd0, 0x0f}, text[:1000]...))
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte("n,t\n" + csv.String()))
	_ = w.Close()
	withHeader := (&framing.CSV{Header: true, Delimiter: ','}).Kind()
	for name, c := range map[string]struct {
		kind   framing.Kind
		body   string
		ranged bool
	}{
		"lines": {framing.JSON, lines.String(), true},
		"array": {framing.JSONObjects, "[" + strings.TrimSuffix(array.String(), ",") + "]", true},
		"csv":   {withHeader, "\ufeffn,t\n" + csv.String(), true},
		"gzip":  {withHeader, packed.String(), false},
		"avro":  {framing.Avro, string(avro.Header) + string(datums), false},
	} {
		t.Run(name, func(t *testing.T) {
			var ranges atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Range") != "" {
					ranges.Add(1)
				}
				http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(c.body))
			}))
			defer server.Close()
			tracker, _, err := bucket.Track(t.Context(), sdk.SourceRequest{
				Client: map[string]string{"endpoint": server.URL}, Options: map[string]string{"bucket": "test"},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer tracker.Close()
			scan := func(after bucket.Position) (all []record, layout []byte) {
				out := make(chan *chunk, 100)
				s := scanner{
					tracker: tracker, object: bucket.Object{Key: "k", Size: int64(len(c.body))}, resume: after,
					split: framing.Splitter{Kind: c.kind, Limit: 3000, TrustLines: true},
				}
				if err := s.run(t.Context(), out); err != nil {
					t.Fatal(err)
				}
				for close(out); len(out) > 0; {
					c := <-out
					all, layout = append(all, c.records...), c.layout
				}
				return all, layout
			}
			all, layout := scan(bucket.Position{})
			if len(all) != records && (name != "array" || len(all) < records/3) ||
				slices.ContainsFunc(all, func(r record) bool { return r.problem != "" }) {
				t.Fatalf("%d records, the first is %+v", len(all), all[0])
			}
			for _, i := range []int{0, 1, len(all) / 2, len(all) - 2, len(all) - 1} {
				rest, again := scan(all[i].after)
				if len(rest) != len(all)-i-1 || len(rest) > 0 && (!reflect.DeepEqual(rest, all[i+1:]) || !bytes.Equal(again, layout)) {
					t.Errorf("after record %d of %d, %d follow, or they differ", i, len(all), len(rest))
				}
			}
			if got := ranges.Load() > 0; got != c.ranged {
				t.Errorf("range requests: %v, want %v", got, c.ranged)
			}
		})
	}
}
