// SPDX-License-Identifier: Apache-2.0

package link

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestASmallBufferIsToldWithItsSysctl(t *testing.T) {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer socket.Close()
	socket.SetReadBuffer(64 << 10)
	var log strings.Builder
	warnOfSmallBuffer(socket, slog.New(slog.NewTextHandler(&log, nil)))
	if !strings.Contains(log.String(), "net.core.rmem_max") {
		t.Errorf("logged %q", &log)
	}
}
