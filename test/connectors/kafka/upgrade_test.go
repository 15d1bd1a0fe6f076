// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// previous is nodes.Previous for tests that also need the connectors of that release.
func previous(t *testing.T) func(int, *nodes.Options) {
	option := nodes.Previous(t)
	if _, err := os.Stat(filepath.Join(os.Getenv("NERVIX_PREVIOUS"), "nervix-connectors")); err != nil {
		t.Skip("needs nervix-connectors of the previous release")
	}
	return option
}

// The previous release reads rows 1 and 2 and stops. Rows 3 and 4 arrive before this release starts.
func TestPositionsOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from, to, state string
		expired         bool
	}{
		"group to domain":         {"$GROUP", "DOMAIN", counter, false},
		"domain to group":         {"DOMAIN", "$GROUP", counter, false},
		"expired group":           {"$GROUP", "$GROUP", "", true},
		"expired group to domain": {"$GROUP", "DOMAIN", "", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var options nodes.Options
			previous(t)(1, &options)
			w := newTopicPair(t)
			w.create(w.in, 2)
			w.create(w.out, 1)
			w.startNode(options)
			w.define(copyProgram{offsets: c.from, config: "'auto.offset.reset' = 'latest'", noStart: true})
			w.Script(c.state, "START")
			w.awaitLag(0)
			w.send(1, 2, 2)
			w.expect(rows(1, 2))
			w.stop(c.from)
			w.Node.Stop()

			w.send(3, 4, 2)
			if c.expired {
				w.deleteGroup()
			}
			options = w.Node.Options
			options.Command = nil
			w.startNode(options)
			w.Use("d")
			if c.to != c.from {
				w.setOffsets(c.to)
			}
			w.do("START")
			if c.expired {
				w.AwaitMatch("INGESTOR feed", "latest skips the backlog")
				return
			}
			w.expect(rows(1, 4))
			w.AwaitMatch("WINDOW PROCESSOR total", `"rows":4,.*"counting":"exact"`)
		})
	}
}

func TestCommitsAreSignedAfterARollingUpgrade(t *testing.T) {
	t.Parallel()
	option := previous(t)
	w := newTopicPair(t)
	w.create(w.in, 1)
	w.create(w.out, 1)
	cluster := nodes.StartCluster(t, 3, nodes.Options{Flags: []string{"--failure-timeout", "10s"}}, option)
	w.Session = cluster.Nodes[0].Dial()
	w.define(copyProgram{})
	sent := 0
	commitsSigned := func() bool {
		sent++
		w.send(sent, sent, 1)
		w.awaitCommitted()
		offsets, _ := w.admin.FetchOffsets(t.Context(), w.group)
		committed, _ := offsets.Lookup(w.in, 0)
		return strings.Contains(committed.Metadata, "@")
	}
	for i, node := range cluster.Nodes {
		if commitsSigned() {
			t.Fatalf("commits are signed with %d upgraded nodes", i)
		}
		node.Stop()
		node.Options.Command = nil
		cluster.Restart(node).AwaitReplicas()
	}
	nodes.Poll(w.t, "commits are signed", commitsSigned)
}
