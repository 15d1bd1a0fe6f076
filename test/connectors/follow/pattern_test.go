// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// graphOf is graph with something else behind PATH.
func graphOf(root, path string) string {
	return strings.Replace(graph(root), "'logs/app.log' FOLLOW", path, 1)
}

func item(id int) string { return fmt.Sprintf(`{"id":%d,"text":"line of file 0"}`, id) }

// described is what DESCRIBE INGESTOR says of files.
type described struct {
	Skipped int
	Blocked struct{ Path, Reason string }
	Unread  []struct{ Path, Reason string }
	Files   []struct {
		Path string
		Line int
	}
}

func await(t *testing.T, s *nodes.Session, what string, ok func(described) bool) {
	t.Helper()
	nodes.Eventually(t, what, func() bool {
		var d described
		s.Describe("INGESTOR feed", &d)
		return ok(d)
	})
}

// TestContainerLogs follows thousands of absolute links. Each has its position, over a kill, and loses it with its file.
func TestContainerLogs(t *testing.T) {
	const files = 2000
	o := nodes.Options{Data: t.TempDir() + "/data", Root: t.TempDir()}
	nodes.NoError(t, os.Mkdir(o.Root+"/containers", 0o700))
	nodes.NoError(t, os.Mkdir(o.Root+"/pods", 0o700))
	target := func(i int) string { return fmt.Sprintf("%s/pods/%04d.log", o.Root, i) }
	for i := range files {
		nodes.AppendFile(t, target(i), item(i+1)+"\n")
		nodes.NoError(t, os.Symlink(target(i), fmt.Sprintf("%s/containers/%04d.log", o.Root, i)))
	}
	n := nodes.Start(t, o)
	s := n.Dial()
	s.Do(graphOf(o.Root, "'containers/*.log' FOLLOW"))
	standing := func(count, lines int) {
		t.Helper()
		await(t, s, fmt.Sprintf("%d files with %d durable lines", count, lines), func(d described) bool {
			sum := 0
			for _, f := range d.Files {
				sum += f.Line
			}
			return len(d.Files) == count && sum == lines && d.Files[0].Path == "containers/0000.log"
		})
	}
	standing(files, files)
	n.Kill()
	for i := range files / 2 {
		nodes.AppendFile(t, target(i), item(files+i+1)+"\n")
		nodes.NoError(t, os.Remove(target(files/2+i)))
	}
	n = nodes.Start(t, o)
	s = n.DialDomain("watch")
	standing(files/2, files)
	if repeated := all(t, o.Root, s, files+files/2); repeated != 0 {
		t.Errorf("%d lines came again", repeated)
	}
	nodes.AppendFile(t, target(7), " \nno JSON\n")
	await(t, s, "a blank line is counted, and a bad one is told with its file", func(d described) bool {
		return d.Skipped == 1 && d.Blocked.Path == "containers/0007.log" && strings.Contains(d.Blocked.Reason, "containers/0007.log, line 4")
	})
	n.Stop()
}

// TestHalfALine: a last line without its end is a row if it decodes. If not it is no error, the summary names it, and the next run reads it whole.
func TestHalfALine(t *testing.T) {
	for _, path := range []string{"'a.log'", "'*.log'"} {
		root := t.TempDir()
		// One place in the window: a half line that kept it would stop the files behind.
		text := strings.NewReplacer("MAX 300", "MAX 1", "MESSAGE ERROR LOG", "MESSAGE ERROR IGNORE").Replace(graphOf(root, path))
		nodes.AppendFile(t, root+"/0.log", "{")
		for _, step := range []struct {
			more, summary string
			half          bool
		}{
			{item(1) + "\n\t\n" + item(2)[:9], "read=1 rejected=0 skipped=1\n", true},
			{item(2)[9:], "read=1 rejected=0", false},
			{"\n" + item(3) + "\n", "read=1 rejected=0\n", false},
			{`{"id":"wrong","te`, "read=0 rejected=0\n", false},
			{`xt":"but whole"}`, "read=1 rejected=1", false},
		} {
			nodes.AppendFile(t, root+"/a.log", step.more)
			nodes.WriteFile(t, root+"/graph.nspl", []byte(text))
			f := nodes.Run(t, root, "run", "graph.nspl", "--data", "data")
			if f.Code != 0 || !strings.Contains(f.Stdout, step.summary) || strings.Contains(f.Stdout, `unread "a.log": line 3`) != step.half {
				t.Fatalf("%s: exit %d, want %q\n%s\n%s", path, f.Code, step.summary, f.Stdout, f.Stderr)
			}
			text = "USE watch;" // the domain resumes by itself
		}
		if missing, repeated := complete(t, root, 3); missing+repeated > 0 {
			t.Errorf("%s: %d lines missing, %d repeated", path, missing, repeated)
		}
	}
}

// A run whose pattern leaves out a file reads the others, and fails. The node's own files are not missed.
func TestRunThatLeavesOutAFile(t *testing.T) {
	for script, code := range map[string]int{"true": 0, `printf 'PK\003\004' >in/a.log`: 1, "ln -s a.log in/a.log": 1} {
		root := t.TempDir()
		shell(t, root, "mkdir in; rows 1 >in/b.log; "+script)
		_, wait := run(t, root, graphOf(root, "'*/*.log'"), "--data", "data")
		if f := wait(); f.Code != code || !strings.Contains(f.Stdout, "emitted=1 ") || strings.Count(f.Stderr, "could not read all") != code {
			t.Errorf("%s: exit %d\n%s\n%s", script, f.Code, f.Stdout, f.Stderr)
		}
	}
}

// Changing the path of a running ingestor keeps positions and reports a missing file.
func TestFollowedPathIsEdited(t *testing.T) {
	o := nodes.Options{Data: t.TempDir() + "/data", Root: t.TempDir()}
	nodes.AppendFile(t, o.Root+"/a.log", item(1)+"\n")
	n := nodes.Start(t, o)
	s := n.Dial()
	s.Do(graphOf(o.Root, "'a.log' FOLLOW"))
	all(t, o.Root, s, 1)
	s.Do("ALTER INGESTOR feed SET FROM FILE files PATH 'typo.log' FOLLOW;")
	await(t, s, "the missing path is reported", func(d described) bool {
		return len(d.Unread) == 1 && d.Unread[0].Path == "typo.log" && len(d.Files) == 0 && strings.Contains(n.Log(), "typo.log")
	})
	nodes.AppendFile(t, o.Root+"/a.log", item(2)+"\n")
	nodes.AppendFile(t, o.Root+"/b.log", item(3)+"\n")
	for _, create := range nodes.Statements(graphOf(o.Root, "'*.log' FOLLOW")) {
		if strings.Contains(create, "CREATE INGESTOR") {
			s.Do("BEGIN;", "DROP INGESTOR feed;", create+";", "COMMIT;")
		}
	}
	if repeated := all(t, o.Root, s, 3); repeated != 0 {
		t.Errorf("%d lines were redelivered", repeated)
	}
	n.Stop()
}
