// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

var repeat = strings.Repeat

// server is a node of 1 GiB. Its domain "bystander" copies a file and must never be affected.
type server struct {
	*nodes.Workspace
	copied int
}

// newServer starts a server. command is nodes.Options.Command.
func newServer(t *testing.T, command ...string) *server {
	s := &server{Workspace: nodes.NewWorkspace(t)}
	s.Node = nodes.Start(t, nodes.Options{Data: s.Path("data"), Root: s.Dir, MemoryCap: 1 << 30, Command: command})
	s.Write("bystander.in", "")
	s.domain(t, "bystander").Script(`CREATE SCHEMA s (id I64); CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'bystander.in' FOLLOW DECODE JSON TO r;
		CREATE EMITTER e FROM r TO FILE 'bystander.out' ENCODE JSON; START`)
	return s
}

// skipWithoutMemoryCap skips a test of limits that follow from the server's memory cap.
func skipWithoutMemoryCap(t *testing.T) {
	t.Helper()
	if nodes.Race() {
		t.Skip("a server with the race detector has no memory cap")
	}
}

// domain creates a domain and returns a session that uses it.
func (s *server) domain(t *testing.T, name string) *nodes.Session {
	session := s.Node.DialFor(t)
	session.CreateDomain(name)
	return session
}

func (s *server) killAndRestart(t *testing.T) {
	s.Node.Kill()
	s.Node = nodes.Start(t, s.Node.Options)
}

// requireHealthy passes a row through the bystander.
func (s *server) requireHealthy(t *testing.T) {
	t.Helper()
	s.copied++
	line := fmt.Sprintf(`{"id":%d}`, s.copied)
	s.Append("bystander.in", line)
	s.await(t, "the other domain copies a row", func() bool { return strings.Contains(s.Read("bystander.out"), line) })
}

// await is nodes.Eventually, but fails at once if the node ends.
func (s *server) await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	nodes.Within(t, 5*time.Minute, what, func() bool {
		if !s.Node.Running() {
			t.Fatalf("the node ended before %s", what)
		}
		return ok()
	})
}

// upload creates a resource of one file.
func (s *server) upload(t *testing.T, domain, name, content string) {
	t.Helper()
	s.Write(domain+"/"+name, content)
	s.Nervix("--domain", domain, "-c", "CREATE RESOURCE files; UPLOAD RESOURCE files VERSION '"+domain+"'").Must(t)
}

// post sends a body to an endpoint of the host "DOMAIN.test", and returns the response.
func (s *server) post(t *testing.T, domain, body string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+s.Node.HTTP, strings.NewReader(body))
	nodes.NoError(t, err)
	request.Host, request.Close = domain+".test", true
	response, err := new(http.Transport).RoundTrip(request)
	nodes.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	nodes.NoError(t, err)
	return string(text)
}

// numbered joins n copies of a pattern, in which each # stands for the number of the copy.
func numbered(n int, pattern, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(pattern, "#", fmt.Sprint(i))
	}
	return strings.Join(parts, separator)
}
