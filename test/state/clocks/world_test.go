// SPDX-License-Identifier: Apache-2.0

package clocks

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// world is a node and the folders it works in.
type world struct {
	node       *nodes.Node
	data, root string
}

func start(t *testing.T, flags ...string) *world {
	t.Helper()
	w := &world{data: t.TempDir() + "/data", root: t.TempDir()}
	w.node = nodes.Start(t, nodes.Options{Data: w.data, Root: w.root, Flags: flags})
	return w
}

// nervix prepares the command with the context of the node.
func (w *world) nervix(t *testing.T, arguments ...string) *exec.Cmd {
	t.Helper()
	c := nodes.NervixCommand(t, w.node, arguments...)
	c.Dir = w.root
	return c
}

// session is a session of the administrator that fails the test it is of, not the one that started the node.
type session struct {
	*nodes.Session
	t *testing.T
}

// session opens one whose statements go to a domain. It notices soon that a node was killed.
func (w *world) session(t *testing.T, domain string) *session {
	t.Helper()
	config := w.node.Config()
	config.KeepAlive = 200 * time.Millisecond
	s := &session{w.node.DialWith(t, config), t}
	s.Use(domain)
	return s
}

// describe reads DESCRIBE of an object into a value.
func (s *session) describe(what string, target any) {
	s.t.Helper()
	s.Describe(what, target)
}

// domainEntry is what LIST DOMAINS has of a domain.
type domainEntry struct {
	Name                   string
	Pace                   string
	PeriodNS               *uint64 `json:"period_ns"`
	SkewNS                 *uint64 `json:"skew_ns"`
	Status, Health, Reason string
	StartVersion           uint64 `json:"start_version"`
}

func entry(t *testing.T, s *session, name string) domainEntry {
	t.Helper()
	var all []domainEntry
	read := json.NewDecoder(strings.NewReader(s.Do("LIST DOMAINS").Data))
	read.DisallowUnknownFields()
	nodes.NoError(t, read.Decode(&all))
	for _, d := range all {
		if d.Name == name {
			return d
		}
	}
	t.Fatalf("no domain %s in %+v", name, all)
	return domainEntry{}
}
