// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

// A listing that exceeds the limit yields the oldest objects, whatever their keys. Otherwise the floor
// could pass an object that was never read.
func TestListingKeepsTheOldest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<ListBucketResult>")
		for n := range 20 {
			fmt.Fprintf(w, "<Contents><Key>%c</Key><Size>1</Size><LastModified>1970-01-01T00:00:%02dZ</LastModified></Contents>",
				'a'+n, 20-n)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	}))
	defer server.Close()
	b, err := Open(map[string]string{"endpoint": server.URL}, "test", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	tracker := &Tracker{bucket: b, tracked: 4, history: history{restored: true}}
	l, err := tracker.list(t.Context(), map[objectID]*Part{hash("test", "r", ""): {}}, age{1e9, hash("test", "t", "")})
	var keys []string
	for _, p := range l.fresh {
		keys = append(keys, p.Key)
	}
	if want := []string{"s", "q", "p"}; err != nil || !slices.Equal(keys, want) || !l.more || len(l.known) != 1 {
		t.Fatalf("got %v, %+v, %v; want %v", keys, l, err, want)
	}
}
