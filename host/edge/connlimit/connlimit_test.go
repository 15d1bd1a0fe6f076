// SPDX-License-Identifier: Apache-2.0

package connlimit

import (
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestIdleConnectionsGiveWayAndRequestsDoNot(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	entered, release := make(chan struct{}), make(chan struct{})
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			close(entered)
			<-release
		}
	})}
	limited := Listen(server, inner, 2)
	go func() { _ = server.Serve(limited) }()
	defer server.Close()
	get := func(path string) error {
		response, err := http.Get("http://" + inner.Addr().String() + path)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}

	slow := make(chan error)
	go func() { slow <- get("/slow") }()
	<-entered
	idle, err := net.Dial("tcp", inner.Addr().String())
	require.NoError(t, err)
	defer idle.Close()
	require.NoError(t, get("/"))
	if _, err := idle.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the idle connection: %v", err)
	}
	close(release)
	if err := <-slow; err != nil {
		t.Errorf("the request in progress: %v", err)
	}
}
