// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"net"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Each notice has all warnings, and only a change between attach and detach sends one.
func TestWarningsSendTheirChanges(t *testing.T) {
	local, remote := net.Pipe()
	defer remote.Close()
	go func() {
		defer local.Close()
		w := newWarnings(nil)
		w.Set("b", "from Open")
		w.attach(wire.New(local, wire.DefaultMaxBody), 1)
		w.Set("a", "bad \xff")
		w.Set("a", "bad \xff")
		w.Set("b", "")
		w.Set("a", "")
		w.detach()
		w.Set("a", "from Close")
	}()
	var got []string
	host := wire.New(remote, wire.DefaultMaxBody)
	for {
		_, body, err := host.Read(func(wire.Header) error { return nil })
		if err != nil {
			break
		}
		var notice pluginv1.SinkNotice
		if body != nil {
			if err := proto.Unmarshal(body.Bytes(), &notice); err != nil {
				t.Error(err)
			}
			body.Release()
		}
		got = append(got, strings.Join(notice.Warnings, "|"))
	}
	if want := []string{"from Open", "bad \uFFFD|from Open", "bad \uFFFD", ""}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
