// SPDX-License-Identifier: Apache-2.0

// Package apitest is a client of the HTTP API for tests. It fails the test for any response or
// WebSocket message that openapi.json does not describe.
package apitest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const waitLimit = time.Minute

// Object is a JSON object.
type Object = map[string]any

// Value is decoded JSON. Its numbers are json.Number.
type Value struct{ V any }

// Parse decodes JSON or fails the test.
func Parse(t testing.TB, text []byte) Value {
	t.Helper()
	var v any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%v: %.200s", err, text)
	}
	return Value{v}
}

// At returns the value at a path of names and indexes such as "results.0.text", or null.
func (v Value) At(path string) Value {
	for step := range strings.SplitSeq(path, ".") {
		list, _ := v.V.([]any)
		if i, err := strconv.Atoi(step); err == nil && i < len(list) {
			v.V = list[i]
		} else {
			object, _ := v.V.(Object)
			v.V = object[step]
		}
	}
	return v
}

// String returns a string as it is, and any other value as JSON.
func (v Value) String() string {
	if s, ok := v.V.(string); ok {
		return s
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v.V)
	return strings.TrimSpace(b.String())
}

// Get returns At(path).String().
func (v Value) Get(path string) string { return v.At(path).String() }

// List returns the elements of an array.
func (v Value) List() (list []Value) {
	elements, _ := v.V.([]any)
	for _, e := range elements {
		list = append(list, Value{e})
	}
	return list
}

// Join returns the value at path of each element of an array, separated by spaces.
func (v Value) Join(path string) string {
	var words []string
	for _, e := range v.List() {
		words = append(words, e.Get(path))
	}
	return strings.Join(words, " ")
}

// Client sends requests to one node. It is a value, so a copy can have other settings.
type Client struct {
	T testing.TB
	// URL ends with /api/v1.
	URL   string
	Token string
	HTTP  *http.Client
}

// Anonymous returns a client without credentials.
func Anonymous(t testing.TB, n *nodes.Node) Client {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	return Client{T: t, URL: "http://" + n.Console + "/api/v1", HTTP: &http.Client{Transport: transport}}
}

// Admin returns a client with the administrator's token.
func Admin(t testing.TB, n *nodes.Node) Client {
	t.Helper()
	return Anonymous(t, n).Login(n.Credentials().User, n.Credentials().Password)
}

// Login returns a copy of c with a new token.
func (c Client) Login(user, password string) Client {
	c.T.Helper()
	var r Response
	nodes.Eventually(c.T, "a turn in the login queue", func() bool {
		r = c.Post("/login", Object{"user": user, "password": password})
		return r.Status != http.StatusServiceUnavailable
	})
	c.Token = r.Want(200, "").Get("token")
	return c
}

// Response is a validated response.
type Response struct {
	Value
	Status int
	Header http.Header
	t      testing.TB
}

// Want fails the test unless the response has the status and error code. "" means no error.
func (r Response) Want(status int, code string) Response {
	r.t.Helper()
	if got, _ := r.At("error.code").V.(string); r.Status != status || got != code {
		r.t.Fatalf("want %d %s, got %d %.2000s", status, code, r.Status, r)
	}
	return r
}

// Do sends a request with JSON as its content type, unless the pairs in header set another.
func (c Client) Do(method, path, body string, header ...string) Response {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*waitLimit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, c.URL+path, strings.NewReader(body))
	nodes.NoError(c.T, err)
	request.Header = c.header(append([]string{"Content-Type", "application/json"}, header...))
	if host := request.Header.Get("Host"); host != "" {
		request.Host = host
	}
	response, err := c.HTTP.Do(request)
	nodes.NoError(c.T, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	nodes.NoError(c.T, err)
	r := Response{Status: response.StatusCode, Header: response.Header, t: c.T}
	if len(text) > 0 {
		r.Value = Parse(c.T, text)
	}
	if err := validateResponse(c.T, method, path, strings.TrimPrefix(body, "\uFEFF"), r); err != nil {
		c.T.Errorf("%s %s: %d %.2000s: %v", method, path, r.Status, text, err)
	}
	return r
}

func (c Client) header(pairs []string) http.Header {
	h := http.Header{}
	if c.Token != "" {
		h.Set("Authorization", "Bearer "+c.Token)
	}
	for i := 0; i < len(pairs); i += 2 {
		h.Set(pairs[i], pairs[i+1])
	}
	return h
}

// Get sends a GET request.
func (c Client) Get(path string, header ...string) Response {
	c.T.Helper()
	return c.Do("GET", path, "", header...)
}

// Post sends an object.
func (c Client) Post(path string, body Object, header ...string) Response {
	c.T.Helper()
	return c.Do("POST", path, Value{body}.String(), header...)
}

// Try sends statements.
func (c Client) Try(domain, text string) Response {
	c.T.Helper()
	return c.Post("/statements", Object{"domain": domain, "text": text})
}

// Run sends statements that must complete.
func (c Client) Run(domain, text string) Response {
	c.T.Helper()
	return c.Try(domain, text).Want(200, "")
}

// Socket is a WebSocket session. It belongs to one goroutine.
type Socket struct {
	Conn *websocket.Conn
	t    testing.TB
	last int
	kept map[string][]Value // unread messages, by ID and kind
	// messages is closed when the connection has ended, and err is then why.
	messages chan []byte
	err      error
}

// Dial opens a WebSocket that is closed with the test.
func (c Client) Dial(header ...string) *Socket {
	c.T.Helper()
	conn, _, err := websocket.Dial(c.T.Context(), c.URL+"/session",
		&websocket.DialOptions{HTTPClient: c.HTTP, HTTPHeader: c.header(header)})
	nodes.NoError(c.T, err)
	conn.SetReadLimit(-1)
	s := &Socket{Conn: conn, t: c.T, kept: map[string][]Value{}, messages: make(chan []byte, 8)}
	go func() { // reading also answers the node's pings
		defer close(s.messages)
		for s.err == nil {
			var text []byte
			if _, text, s.err = conn.Read(context.Background()); s.err == nil {
				s.messages <- text
			}
		}
	}()
	c.T.Cleanup(func() {
		_ = conn.CloseNow()
		for range s.messages {
		}
	})
	return s
}

// Write sends a text as it is.
func (s *Socket) Write(text string) {
	s.t.Helper()
	nodes.NoError(s.t, s.Conn.Write(s.t.Context(), websocket.MessageText, []byte(text)))
}

// Send sends a valid request and returns its ID.
func (s *Socket) Send(op string, members Object) int {
	s.t.Helper()
	s.last++
	members["id"], members["op"] = s.last, op
	text := Value{members}.String()
	if err := validateSchema(s.t, "ClientFrame", Parse(s.t, []byte(text))); err != nil {
		s.t.Fatalf("%s: %v", text, err)
	}
	s.Write(text)
	return s.last
}

func (s *Socket) read() error {
	s.t.Helper()
	var text []byte
	select {
	case text = <-s.messages:
		if text == nil {
			return s.err
		}
	case <-time.After(waitLimit):
		s.t.Fatal("no message arrives")
	}
	m, kind := Parse(s.t, text), "reply"
	if err := validateSchema(s.t, "ServerFrame", m); err != nil {
		s.t.Errorf("%.2000s: %v", text, err)
	}
	if m.At(kind).V == nil {
		kind = "event"
	}
	s.kept[m.Get("id")+kind] = append(s.kept[m.Get("id")+kind], m.At(kind))
	return nil
}

func (s *Socket) next(key string) Value {
	s.t.Helper()
	for len(s.kept[key]) == 0 {
		if err := s.read(); err != nil {
			s.t.Fatalf("waiting for %s: %v", key, err)
		}
	}
	first := s.kept[key][0]
	s.kept[key] = s.kept[key][1:]
	return first
}

// Reply waits for the reply to a request. Its Status is 200 unless it is an error.
func (s *Socket) Reply(id any) Response {
	s.t.Helper()
	r := Response{Value: s.next(fmt.Sprint(id, "reply")), Status: 200, t: s.t}
	if status, err := strconv.Atoi(r.Get("status")); err == nil {
		r.Status = status
	}
	return r
}

// Event waits for the next event of a request.
func (s *Socket) Event(id int) Value {
	s.t.Helper()
	return s.next(fmt.Sprint(id, "event"))
}

// Call sends a request and waits for its reply.
func (s *Socket) Call(op string, members Object) Response {
	s.t.Helper()
	return s.Reply(s.Send(op, members))
}

// Run sends statements that must complete.
func (s *Socket) Run(text string) Response {
	s.t.Helper()
	return s.Call("statements", Object{"text": text}).Want(200, "")
}

// Closed waits for the end of the connection and returns its close code, or -1.
func (s *Socket) Closed() websocket.StatusCode {
	s.t.Helper()
	for {
		if err := s.read(); err != nil {
			return websocket.CloseStatus(err)
		}
	}
}
