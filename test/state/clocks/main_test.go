// SPDX-License-Identifier: Apache-2.0

package clocks

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// session is a session of the administrator that fails the test it is of, not the one that started the node.
type session struct {
	*nodes.Session
	t *testing.T
}

// dial opens a session whose statements go to a domain. It notices soon that a node was killed.
func dial(t *testing.T, node *nodes.Node, domain string) *session {
	t.Helper()
	config := node.Config()
	config.KeepAlive = 200 * time.Millisecond
	s := &session{node.DialWith(t, config), t}
	s.Use(domain)
	return s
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
