// SPDX-License-Identifier: Apache-2.0

package binaryfiles

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// cli runs nervix in the file root of a node, requires an exit code, and returns all its output.
func cli(t *testing.T, n *nodes.Node, code int, arguments ...string) string {
	t.Helper()
	done := nodes.Nervix(t, n, n.Root, arguments...)
	if done.Code != code {
		t.Fatalf("nervix %v: exit %d\n%s%s", arguments, done.Code, done.Stdout, done.Stderr)
	}
	return done.Stdout + done.Stderr
}

const follower = `CREATE DOMAIN d; USE d; CREATE RESOURCE p; UPLOAD RESOURCE p VERSION 'protos';
	CREATE SCHEMA s (text STRING);
	CREATE CODEC c FROM PROTOBUF USING RESOURCE p VERSION LATEST MESSAGE 'Event' TO SCHEMA s;
	CREATE RELAY r SCHEMA s UNBRANCHED;
	CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE USING c TO r;
	CREATE EMITTER e FROM r TO FILE 'out' ENCODE JSON;
	START;`

// define writes a source in which the field text has the given declaration.
func define(t *testing.T, root, field string) {
	nodes.WriteFile(t, root+"/protos/event.proto", []byte(`syntax = "proto3"; message Event { `+field+`; }`))
}

// expectField appends a message whose fields 1 and 2 are "1" and "2", each followed by a letter, and
// waits for want in the output.
func expectField(t *testing.T, root, want string) {
	t.Helper()
	nodes.AppendFile(t, root+"/in", string([]byte{8, 1<<3 | 2, 2, '1', want[1], 2<<3 | 2, 2, '2', want[1]}))
	nodes.Eventually(t, "the row "+want, func() bool { return strings.Contains(string(nodes.ReadFile(t, root+"/out")), `"`+want+`"`) })
}

func TestVersionsOfTheSources(t *testing.T) {
	t.Parallel()
	n := nodes.Start(t, nodes.Options{})
	nodes.WriteFile(t, n.Root+"/in", nil)
	nodes.WriteFile(t, n.Root+"/p.nspl", []byte(follower))
	nodes.Contains(t, cli(t, n, 0, "check", "p.nspl"), "no errors") // the directory does not exist yet
	define(t, n.Root, "int32 text = 1")
	nodes.Contains(t, cli(t, n, 1, "check", "p.nspl"), "field text is int32 on the wire and STRING inside")

	define(t, n.Root, "string text = 1")
	cli(t, n, 0, "apply", "p.nspl")
	expectField(t, n.Root, "1a")
	exported := cli(t, n, 0, "--domain", "d", "export")
	nodes.WriteFile(t, n.Root+"/exported.nspl", []byte(exported))
	s := n.DialDomain("d")
	before := s.Revision()
	cli(t, n, 0, "apply", "p.nspl")
	cli(t, n, 0, "apply", "exported.nspl")
	if s.Revision() != before {
		t.Errorf("applying the same definitions changed the domain:\n%s", exported)
	}

	define(t, n.Root, "string text = 2")
	cli(t, n, 0, "apply", "p.nspl")
	expectField(t, n.Root, "2b")
	nodes.Contains(t, cli(t, n, 0, "--domain", "d", "-c", "REBIND RESOURCE p TO VERSION 1 FOR CODEC c"), "kind=CODEC name=c from=2 to=1")
	expectField(t, n.Root, "1c")

	define(t, n.Root, "string text")
	cli(t, n, 0, "--domain", "d", "upload", "p", "protos")
	nodes.Contains(t, s.Refused("REBIND RESOURCE p TO VERSION LATEST"), "RESOURCE p VERSION 3: event.proto:1:")
	expectField(t, n.Root, "1d")

	s.Do("CREATE USER guest WITH PASSWORD 'a long password' RESTRICTED;\nGRANT READ ON DOMAIN d TO guest;\n")
	config := n.Config()
	config.User, config.Password = "guest", "a long password"
	guest := n.DialWith(t, config)
	guest.Use("d")
	guest.Do("SHOW CREATE CODEC c;\nLIST CODECS WITH DEFINITIONS;\n")
}

func TestProtobufCodecFailsOver(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := nodes.StartCluster(t, 3, nodes.Options{})
	nodes.WriteFile(t, c.Root+"/in", nil)
	define(t, c.Root, "string text = 1")
	leader := c.Leader()
	cli(t, c.Others(leader)[0], 0, "-c", follower)
	expectField(t, c.Root, "1a")
	// Every node dies once, so the owner and the leader both change.
	for i := range c.Nodes {
		n := c.Nodes[i]
		n.AwaitReplicas()
		n.Kill()
		expectField(t, c.Root, "1"+string(rune('b'+i)))
		c.Restart(n)
	}
	define(t, c.Root, "string text = 2")
	cli(t, c.Leader(), 0, "--domain", "d", "-c", "UPLOAD RESOURCE p VERSION 'protos'; REBIND RESOURCE p TO VERSION LATEST")
	expectField(t, c.Root, "2z")
}
