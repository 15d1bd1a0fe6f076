// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/wire/backupfmt"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestAnnounce(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this system has no abstract sockets")
	}
	offer := &backupfmt.Socket{Name: rand.Text(), NodeKey: rand.Text(), ClientKey: rand.Text()}
	var stream bytes.Buffer
	j := &job{stream: &stream, request: backupfmt.Request{Backup: &backupfmt.Backup{}, Socket: offer}}

	// Nothing listens here if the client is on another machine.
	var frame backupfmt.Reply
	carrier, _, err := j.announce(t.Context(), backupfmt.Reply{Ready: true}, true)
	if err != nil || carrier != j.stream || backupfmt.ReadFrame(&stream, backupfmt.MaxReplyBytes, &frame) != nil || frame.Socket {
		t.Errorf("a remote client got %+v, %v", frame, err)
	}

	listener, err := net.Listen("unix", offer.Address())
	require.NoError(t, err)
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.WriteString(conn, strings.Repeat("?", len(offer.ClientKey)))
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	if _, _, err := j.announce(t.Context(), backupfmt.Reply{Ready: true}, true); err == nil {
		t.Error("a listener without the client's key was accepted")
	}

	for _, name := range []string{"", offer.Name[1:], offer.Name + "/" + offer.Name, strings.Repeat("A", 65)} {
		offer.Name = name
		if j.request.Invalid() == "" {
			t.Errorf("the socket name %q was accepted", name)
		}
	}
}
