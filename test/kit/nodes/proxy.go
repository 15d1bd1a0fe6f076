// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"bytes"
	"io"
	"net/http"
)

// BufferRequests returns a handler that reads the whole body of a request before it calls proxy.
//
// Use it with every httputil.ReverseProxy. An HTTP/1 server closes the request body when the
// response begins. If the proxy has sent the body but not yet read its EOF, that read fails, and
// the proxy closes its upstream connection in the middle of the response.
func BufferRequests(proxy http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		buffered := r.Clone(r.Context())
		buffered.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, buffered)
	})
}
