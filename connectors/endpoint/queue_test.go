// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"log/slog"
	"net/http"
	"reflect"
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/httpbody"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// The sender of a buffered request has had its 202, so only DESCRIBE can tell that its body is unreadable.
func TestUnreadableBufferedRequestCountsAsDropped(t *testing.T) {
	q := &queue{paused: true, request: sdk.SourceRequest{
		Format: sdk.Format{Name: "json"}, Quiesce: sdk.Quiesce{Mode: descriptor.Buffer, BufferBytes: 1000},
		Environment: sdk.Environment{Log: slog.New(slog.DiscardHandler), MaxPayload: 1000},
	}}
	d := q.offer(httpbody.Message{Body: []byte("\x1f\x8b\x08\x00")}) // the start of a gzip stream
	if d.response.Status != http.StatusAccepted {
		t.Fatalf("the response is %+v", d.response)
	}
	var got, want sdk.Batch
	q.fill(&got)
	want.Buffered(1)
	want.Dropped(1)
	if !reflect.DeepEqual(&got, &want) {
		t.Error("the request is not reported as dropped")
	}
}
