// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestRequestsFollowProxyVariables(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Target", r.RequestURI)
	}))
	defer proxy.Close()
	t.Setenv("HTTP_PROXY", proxy.URL)
	t.Setenv("NO_PROXY", "direct.invalid")
	transport := newTransport("", nil, nil, time.Minute)
	defer transport.CloseIdleConnections()
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", proxy.Listener.Addr().String())
	}
	// Only a request to a proxy names its whole URL.
	for url, want := range map[string]string{"http://s3.invalid/a": "http://s3.invalid/a", "http://direct.invalid/a": "/a"} {
		response, err := (&http.Client{Transport: transport}).Get(url)
		require.NoError(t, err)
		response.Body.Close()
		if got := response.Header.Get("Target"); got != want {
			t.Errorf("%s was requested as %s", url, got)
		}
	}
}

func TestPartSizes(t *testing.T) {
	for host, wantSizes := range map[string]int{"s3.amazonaws.com": 5, "account.eu.r2.cloudflarestorage.com": 1} {
		total, sizes := 0, map[int]bool{}
		for index := range 10_000 {
			total += partBytes(host, index)
			sizes[partBytes(host, index)] = true
		}
		if total < 960<<30 || len(sizes) != wantSizes {
			t.Errorf("%s: %d bytes in parts of %d sizes", host, total, len(sizes))
		}
	}
}
