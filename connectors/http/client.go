// SPDX-License-Identifier: Apache-2.0

// Package httpconn is the HTTP connector: a source that polls a URL and a sink that sends one request
// for each row. The Prometheus source is built on the same poller. It speaks HTTP/1.1, and uses
// no redirects, cookies or proxies.
package httpconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/descriptor/httpcheck"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Limits of a response's header block.
const (
	maxResponseFields      = 128
	maxResponseHeaderBytes = 64 << 10
)

// idleTimeout is below the five seconds after which many servers close an idle connection. A request
// that meets such a close has an unknown outcome, and its retry may be a duplicate.
const idleTimeout = 4 * time.Second

// Connector returns the connector.
func Connector() sdk.Connector {
	parked := &parkedBuffers{}
	return sdk.Connector{
		Descriptor: bundled.HTTP(),
		Source:     func() sdk.Source { return &poller{parked: parked, newCursor: newBodyCursor} },
		Sink:       func() sdk.Sink { return &sink{} },
	}
}

// client sends requests to the endpoint of one CONFIG. Its errors name only the host, because the
// rest of a URL may hold a secret.
type client struct {
	endpoint      *url.URL
	authorization string
	timeout       time.Duration
	lease         *sdk.Lease
	transport     *http.Transport
}

func (c *client) open(config map[string]string, lease *sdk.Lease) (err error) {
	c.endpoint, err = url.Parse(config["endpoint"])
	if err != nil || c.endpoint.Scheme != "http" && c.endpoint.Scheme != "https" || c.endpoint.Hostname() == "" {
		return sdk.Definitive(errors.New("endpoint must be a URL that starts with http:// or https://"))
	}
	if err := httpcheck.HeaderValue(config["authorization"]); err != nil {
		return sdk.Definitive(fmt.Errorf("authorization: %w", err))
	}
	tls, err := sdk.TLSConfig(config[bundled.TLSCAFile], config[bundled.TLSCertFile], config[bundled.TLSKeyFile])
	if err != nil {
		return err
	}
	milliseconds, _ := strconv.ParseInt(config["timeout_ms"], 10, 64) // validated by the host
	c.authorization, c.timeout, c.lease = config["authorization"], time.Duration(milliseconds)*time.Millisecond, lease
	c.transport = &http.Transport{
		DialContext:            c.dial,
		TLSClientConfig:        tls,
		TLSHandshakeTimeout:    c.timeout,
		DisableCompression:     true,
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: maxResponseHeaderBytes,
	}
	return nil
}

func (c *client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: c.timeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return leasedConn{conn, c.lease}, nil
}

// leasedConn checks the lease before each write. That covers a slow connection setup, and the
// transport's own retry on a connection that the server has closed.
type leasedConn struct {
	net.Conn
	lease *sdk.Lease
}

// Write implements io.Writer.
func (c leasedConn) Write(p []byte) (int, error) {
	if err := c.lease.Check(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// header returns the headers that every request starts with.
func (c *client) header() http.Header {
	h := http.Header{"Accept": {"*/*"}, "User-Agent": {"nervix"}}
	if c.authorization != "" {
		h.Set("Authorization", c.authorization)
	}
	return h
}

// send returns once the final response headers have arrived. The caller closes the body.
func (c *client) send(request *http.Request) (*http.Response, error) {
	if err := c.lease.Check(); err != nil {
		return nil, err
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, c.failure(request.Context(), err)
	}
	fields := 0
	for _, values := range response.Header {
		fields += len(values)
	}
	if fields > maxResponseFields {
		_ = response.Body.Close()
		return nil, fmt.Errorf("the response of %s has more than %d header fields", c.endpoint.Host, maxResponseFields)
	}
	return response, nil
}

// failure describes an error of the transport in a request that ran under ctx.
func (c *client) failure(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the request to %s timed out after %v (timeout_ms)", c.endpoint.Host, c.timeout)
	}
	// net/http has no types for these errors.
	failed := fmt.Errorf("the request to %s failed: %w", c.endpoint.Host, err)
	switch text := err.Error(); {
	case strings.Contains(text, "tls: "): // the certificate files may have been renewed
		return sdk.Reopen(failed)
	case strings.Contains(text, `"`), strings.Contains(text, "malformed"): // a quoted response may echo a row
		return fmt.Errorf("the response of %s is not valid HTTP/1.1", c.endpoint.Host)
	}
	return failed
}

// statusError describes a response that is not a success. After a failed login it asks to be reopened,
// which reads the secrets again.
func (c *client) statusError(status int) error {
	text := strings.TrimSpace(fmt.Sprintf("%s responded with status %d %s", c.endpoint.Host, status, http.StatusText(status)))
	switch {
	case isUnauthorized(status):
		return sdk.Reopen(fmt.Errorf("authorization failed: %s; check the client's 'authorization'", text))
	case status/100 == 3:
		return fmt.Errorf("%s; redirects are not followed", text)
	}
	return errors.New(text)
}

func isUnauthorized(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusProxyAuthRequired
}

func (c *client) close() {
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
}
