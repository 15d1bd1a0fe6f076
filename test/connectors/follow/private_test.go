// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestDataFolderBelowTheFileRoot runs a node as the README does. Its data folder, and what lies above the file root, is no source and no sink:
// not by name, not by pattern, and not by a link that is made after the definition was stored.
func TestDataFolderBelowTheFileRoot(t *testing.T) {
	root, above := t.TempDir(), t.TempDir()
	n := nodes.Start(t, nodes.Options{Data: root + "/data", Root: root})
	s := n.Dial()
	s.Do(strings.TrimSuffix(graphOf(root, "'*/admin.json' FOLLOW"), "START;\n"))
	secret := nodes.ReadFile(t, root+"/data/admin.json")
	nodes.AppendFile(t, above+"/admin.json", item(2)+"\n")
	nodes.NoError(t, os.Symlink(above, root+"/up"))
	source := func(path string) string {
		return strings.NewReplacer("feed", "other", "logs/app.log", path).Replace(feed)
	}
	sink := func(path string) string {
		return "CREATE EMITTER other FROM items TO FILE files PATH '" + path + "' MODE ACK RETRY POLICY BACKOFF 50ms MAX 1s ENCODE USING item_codec " +
			"INHERIT ALL FLUSH IMMEDIATE ON MESSAGE ERROR LOG ON GENERAL ERROR LOG"
	}
	refused := func(text, want string) {
		t.Helper()
		if why := s.Refused(text); !strings.Contains(why, want) {
			t.Errorf("%s: %s", text, why)
		}
	}
	refused("CREATE CLIENT own TYPE FILE CONFIG { 'root' = '"+root+"/data' }", "data directory")
	for path, want := range map[string]string{"data/context.json": "data directory", "data/*": "data directory", "up/x": "file root"} {
		refused(source(path), want)
		refused(sink(path), want)
	}
	s.Do(source("later"))
	nodes.NoError(t, os.Symlink("data/admin.json", root+"/later"))
	refused("START", "data directory")
	s.Do("DROP INGESTOR other;", "START;")

	nodes.NoError(t, os.Mkdir(root+"/good", 0o700))
	nodes.AppendFile(t, root+"/good/admin.json", item(1)+"\n")
	await(t, s, "the pattern leaves both out", func(d described) bool {
		return len(d.Files) == 1 && d.Files[0].Line == 1 && len(d.Unread) == 2 && strings.Contains(d.Unread[0].Reason, "data directory")
	})
	nodes.NoError(t, os.Rename(root+"/later", root+"/out.ndjson"))
	nodes.AppendFile(t, root+"/good/admin.json", item(3)+"\n")
	nodes.Eventually(t, "the sink refuses its new target", func() bool { return strings.Contains(s.Describe("EMITTER out", &struct{}{}), "data directory") })
	if !bytes.Equal(nodes.ReadFile(t, root+"/data/admin.json"), secret) {
		t.Error("the sink wrote into the data folder")
	}
	nodes.NoError(t, os.Remove(root+"/out.ndjson"))
	await(t, s, "the line is written after all", func(d described) bool { return d.Files[0].Line == 2 })
	n.Stop()
}

// No emitter writes what the node runs. A file root that is the folder of the connectors stays usable.
func TestProgramsBelowTheFileRoot(t *testing.T) {
	root, built := t.TempDir(), nodes.Built()
	shell(t, root, "rows 1 >in; mkdir connectors; cp '"+built.Daemon+"' .; cp '"+built.File+"'{,.json} connectors; cp connectors/* .")
	for _, c := range []struct {
		sink, connectors string
		refusals         int
	}{{"nervixd", "", 1}, {"connectors/file", "", 1}, {"connectors/more.json", "", 1}, {"file.json", ".", 1}, {"rows", ".", 0}} {
		nodes.WriteFile(t, root+"/graph.nspl", []byte(strings.Replace(graphOf(root, "'in'"), "out.ndjson", c.sink, 1)))
		f := nodes.RunCommand(t, root, exec.Command(root+"/nervixd", "run", "graph.nspl", "--connectors="+c.connectors))
		if f.Code != c.refusals || strings.Count(f.Stderr, "cannot be used as a source or sink") != c.refusals {
			t.Errorf("%+v: exit %d\n%s", c, f.Code, f.Stderr)
		}
	}
}
