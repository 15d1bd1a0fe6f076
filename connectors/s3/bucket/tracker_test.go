// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/plugins/sdk"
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

func TestEveryUnreadObjectStaysReported(t *testing.T) {
	tracker := &Tracker{bucket: &Bucket{name: "b"}, log: slog.New(slog.DiscardHandler)}
	problem := errors.New("forbidden")
	var got, want sdk.Batch
	expect := func(step string) {
		t.Helper()
		if !reflect.DeepEqual(&got, &want) {
			t.Fatalf("%s: the wrong objects are listed as unread", step)
		}
	}
	parts := make([]Part, maxUnread+2)
	for n := range parts {
		parts[n].Key = fmt.Sprint(n)
		tracker.reportUnread(&got, &parts[n], problem)
	}
	for n := range maxUnread + 1 {
		tracker.clearUnread(&got, &parts[n])
	}
	for n := range maxUnread {
		want.Unread(parts[n].Key, "")
	}
	want.Unread("further objects in s3://b/", "they were not read to their end; the node's log names them")
	expect("one is left")

	tracker.clearUnread(&got, &parts[maxUnread+1])
	want.Unread("further objects in s3://b/", "")
	tracker.reportUnread(&got, &Part{Object: Object{Key: "later"}}, problem)
	want.Unread("later", "forbidden")
	expect("a later one fails")
}

func TestExchangedOldObjectsAreAGap(t *testing.T) {
	for _, c := range []struct {
		listed []uint64
		gap    bool
	}{{[]uint64{1, 2}, false}, {[]uint64{2}, false}, {[]uint64{2, 7}, true}} {
		tracker := &Tracker{bucket: new(Bucket), log: slog.New(slog.DiscardHandler), follow: true}
		tracker.history = history{restored: true, stored: digestOf([]uint64{1, 2})}
		var b sdk.Batch
		tracker.adoptHistory(&b, c.listed)
		if gap := !reflect.DeepEqual(&b, new(sdk.Batch)); gap != c.gap {
			t.Errorf("%v: gap is %t", c.listed, gap)
		}
	}
}
