// SPDX-License-Identifier: Apache-2.0

package membership

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// A dropped node keeps the key of the certificate authority, so the authority's signature must not
// be enough to speak for a member.
func TestAMemberIsRejectedWithoutItsOwnKey(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := nodes.StartCluster(t, 2, nodes.Options{})
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n2.Stop()
	key := filepath.Join(n2.Data, "tls", "link.key")
	nodes.NoError(t, os.Rename(key, key+".saved"))
	rejected := nodes.Launch(t, n2.Options)
	for _, n := range []*nodes.Node{n1, rejected} {
		n.AwaitLog(t, "restore its tls/link.key")
	}
	rejected.Kill()
	nodes.NoError(t, os.Rename(key+".saved", key))
	c.Restart(n2).Dial().Do("CREATE DOMAIN d")
}
