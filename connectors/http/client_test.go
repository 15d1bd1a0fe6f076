// SPDX-License-Identifier: Apache-2.0

package httpconn

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestInvalidConfigIsDefinitiveAndNotQuoted(t *testing.T) {
	for _, config := range []map[string]string{
		{"endpoint": "ftp://h/s3cret"}, {"endpoint": "http://u:s3cret@"}, {"endpoint": "http://h/%zs3cret"},
		{"endpoint": "http://h", "authorization": "s3cret\n"},
	} {
		if err := new(client).open(config, nil); !sdk.IsDefinitive(err) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v", config, err)
		}
	}
}

func TestMalformedResponseIsNotQuoted(t *testing.T) {
	for _, response := range []string{
		"s3cret\r\n\r\n", "HTTP/1.1 200 OK\r\ns3cret\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: s3cret\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: s3cret\r\n\r\n",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = conn.Write([]byte(response))
			_ = conn.Close()
		}))
		var c client
		require.NoError(t, c.open(map[string]string{"endpoint": server.URL, "timeout_ms": "300000"}, nil))
		_, err := c.send(&http.Request{URL: c.endpoint, Header: c.header()})
		if err == nil || !strings.Contains(err.Error(), "not valid HTTP") || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v", response, err)
		}
		server.Close()
	}
}
