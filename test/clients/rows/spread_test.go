// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Producers, consumers and subscriptions follow their operators, and changes and STOP cover all owners.
func TestStreamsOfASplitDomain(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := nodes.StartCluster(t, 3, nodes.Options{Flags: []string{"--failure-timeout=5s"}})
	r := newRowSession(t, c.Nodes[0], branched+fromClient+toClient+"START;")
	r.node.AwaitReplicas()
	eventually := func(text string) { // a loaded machine may interrupt a pause
		t.Helper()
		nodes.Eventually(t, text, func() bool {
			out, err := r.Try(text)
			if err != nil || out.Disposition != client.Completed {
				t.Log(text, err, out.Text, out.Diagnostics)
			}
			return err == nil && out.Disposition == client.Completed
		})
	}
	f := startFlow(r, r.as(r.node.Config()), r.as(r.node.Config()))
	for _, text := range []string{
		"RELOCATE INGESTOR i ONTO NODE n1 IGNORE PREFERENCES",
		"RELOCATE RELAY r ONTO NODE n2 IGNORE PREFERENCES",
		"RELOCATE EMITTER e ONTO NODE n3 IGNORE PREFERENCES",
		"ALTER BRANCH b SET PARALLELISM 3",
		"ALTER RELAY r SET CAPACITY 4",
	} {
		eventually(text)
		f.advances(text)
		s := r.subscribe("DROPPING")
		r.read(s, 1)
		s.Close()
	}
	r.Do("STOP;\nSTART")
	f.advances("START")
	f.finish()
}
