// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The pipe holds the run up until the file of the daemon is another one; only then is FILE started.
func TestOneBinaryOutlivesItsFile(t *testing.T) {
	root, daemon := t.TempDir(), t.TempDir()+"/nervixd"
	nodes.NoError(t, os.WriteFile(daemon, nodes.ReadFile(t, nodes.Built().Daemon), 0o700))
	nodes.NoError(t, syscall.Mkfifo(root+"/p.nspl", 0o600))
	nodes.WriteFile(t, root+"/in", []byte(rows(3)))
	upgraded := make(chan error, 1)
	go func() {
		f, err := os.OpenFile(root+"/p.nspl", os.O_WRONLY, 0)
		err = errors.Join(err, os.Remove(daemon), os.WriteFile(daemon, []byte("#!/bin/sh\nexit 9\n"), 0o700))
		fmt.Fprint(f, head, ingestor("FILE files PATH 'in'"+acked), emitter("FILE files PATH 'out'"), "START;")
		upgraded <- errors.Join(err, f.Close())
	}()
	done := nodes.RunCommand(t, root, exec.Command(daemon, "run", "p.nspl", "--connectors", t.TempDir()))
	if done.Code != 0 || strings.Contains(done.Stderr, "pid=0") || <-upgraded != nil {
		t.Fatalf("%+v", done)
	}
	await(t, root+"/out", rows(3))
}

// olderFile is a folder with a FILE connector whose descriptor has no `whole`.
func olderFile(t *testing.T) string {
	folder := t.TempDir()
	nodes.NoError(t, os.Symlink(nodes.Built().File, folder+"/nervix-connector-file"))
	nodes.WriteFile(t, folder+"/file.json", bytes.Replace(nodes.ReadFile(t, nodes.Built().File+".json"), []byte(`"whole"`), []byte(`"other"`), 1))
	return folder
}

func TestClientKeepsItsDescriptor(t *testing.T) {
	o := nodes.Options{Data: t.TempDir() + "/data", Root: t.TempDir(), Flags: []string{"--connectors", olderFile(t)}}
	nodes.WriteFile(t, o.Root+"/in", []byte("{\n\"n\":0}"))
	whole := ingestor("FILE files PATH 'in' WHOLE" + acked)
	n := nodes.Start(t, o)
	s := n.Dial()
	do(s, head, emitter("PLUGIN files OPTIONS {'path' = 'out'}"))
	nodes.Contains(t, s.Refused(whole), "no key 'whole'", "path, other, follow")
	nodes.Contains(t, s.Refused("CREATE CLIENT k TYPE PLUGIN 'absent' CONFIG {}"), "plugin.unknown", "installed: ", "file, http, ", "pipe")
	n.Stop()

	o.Flags = []string{"--connectors", t.TempDir()}
	s = nodes.Start(t, o).DialDomain("d")
	nodes.Contains(t, s.Do("LIST CONNECTORS").Text, "source(path, whole, follow)")
	nodes.Contains(t, s.Refused(whole), "no key 'whole'", "newer descriptor than CLIENT files")
	nodes.Contains(t, s.Refused(ingestor("PLUGIN files OPTIONS {'path' = 'in', 'other' = TRUE}"+acked)), "of this node: other is not known")
	do(s, "BEGIN; DROP CLIENT files; CREATE CLIENT files TYPE FILE CONFIG {'root' = '.'}; COMMIT;", whole, "START")
	await(t, o.Root+"/out", rows(1))
}

func TestDomainGoesWhereItsCommandMayRun(t *testing.T) {
	root := t.TempDir()
	nodes.WriteFile(t, root+"/in", []byte(rows(3)))
	c := nodes.StartCluster(t, 2, nodes.Options{Root: root})
	s := c.Nodes[0].Dial()
	do(s, "LIST CONNECTORS", head)
	nodes.Contains(t, s.Refused(command("p", "cat in")), "--allow-exec")
	c.Join("--allow-exec").AwaitVote()
	nodes.Eventually(t, "the third node counts", func() bool {
		out, err := s.Try(command("p", "cat in"))
		return err == nil && len(out.Diagnostics) == 0
	})
	do(s, ingestor("PLUGIN p OPTIONS {}"+acked), emitter("FILE files PATH 'out'"), "START")
	await(t, root+"/out", rows(3))
}

// The descriptor of a new client comes from the owner of its domain, which may not be the leader.
func TestClusterStoresNoTraitsOfABundledConnector(t *testing.T) {
	c := nodes.StartCluster(t, 3, nodes.Options{Root: t.TempDir()})
	s := c.Nodes[0].Dial()
	s.CreateDomain("d")
	do(s, "CREATE SCHEMA s (n I64)", "CREATE RELAY r SCHEMA s UNBRANCHED", "START")
	for _, owner := range []string{"n2", "n1"} {
		do(s, "RELOCATE RELAY r ONTO NODE "+owner+" IGNORE PREFERENCES",
			"CREATE CLIENT on_"+owner+" TYPE POSTGRES CONFIG {'addr' = 'postgres://127.0.0.1:1/unused?sslmode=disable'}")
	}
	listed := s.Do("LIST CLIENTS WITH DEFINITIONS").Data
	nodes.Equal(t, strings.Count(listed, `"kind":"postgres"`), 2)
	if strings.Contains(listed, `"traits"`) {
		t.Errorf("a client would keep the traits of this version after an upgrade: %.300s", listed)
	}
}
