// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestRunWithPipes(t *testing.T) {
	const std, p = "CREATE CLIENT std TYPE PLUGIN 'pipe' CONFIG {'max_line_bytes' = 20};", "PLUGIN p OPTIONS {}"
	in, out := ingestor("PLUGIN std OPTIONS {}"+acked), emitter("PLUGIN std OPTIONS {}")
	for _, c := range []struct {
		name, program, in, out string
		code                   int
		says                   string
	}{
		{"many", in + out, rows(100_000), rows(100_000), 0, "read=100000"},
		{"none", in + out, "", "", 0, "read=0"},
		{"as saved", in + out, "\ufeff{\"n\":0}\r\n\r\n{\"n\":1}", rows(2), 0, "read=2"},
		{"blocked", in + out, strings.Repeat("x", 200_000) + "\n", "", 1, "max_line_bytes"},
		{"sequential", ingestor("PLUGIN std OPTIONS {} MODE ACK SEQUENTIAL ACK TIMEOUT 30s"+retry) + out, rows(5), rows(5), 0, "read=5"},
		{"no ack", ingestor("PLUGIN std OPTIONS {} MODE NO_ACK PARALLEL") + out, "bad\n" + rows(100_000), rows(100_000), 0, "read=100001"},
		{"two readers", in + strings.Replace(in, " i ", " j ", 1) + out, "", "", 1, "another ingestor"},
		{"source fails", command("p", "cat in; exit 3") + ingestor(p+acked) + out, rows(2), rows(2), 1, "exit status 3"},
		{"sink finishes", command("p", "echo $(wc -l) counted") + in + emitter(p), rows(7), "", 0, "7 counted"},
		{"sink fails", command("p", "cat >/dev/null; exit 4") + in + emitter(p), rows(7), "", 1, "exit status 4"},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := t.TempDir()
			nodes.WriteFile(t, root+"/in", []byte(c.in))
			nodes.WriteFile(t, root+"/p.nspl", []byte(head+std+c.program+"START;"))
			run := exec.Command(nodes.Built().Daemon, "run", "p.nspl", "--allow-exec")
			run.Stdin = strings.NewReader(c.in)
			if done := nodes.RunCommand(t, root, run); done.Code != c.code || done.Stdout != c.out || !strings.Contains(done.Stderr, c.says) {
				t.Errorf("exit %d, %d bytes: %.100q\n%s", done.Code, len(done.Stdout), done.Stdout, done.Stderr)
			}
		})
	}
}

func TestCommandsOfANode(t *testing.T) {
	o := nodes.Options{Data: t.TempDir() + "/data", Root: t.TempDir(), Flags: []string{"--allow-exec"}}
	nodes.WriteFile(t, o.Root+"/in", []byte(rows(2)))
	n := nodes.Start(t, o)
	s := n.Dial()
	do(s, head, command("p", "cat in"), command("q", "exec >out && cat && sleep 60"))
	nodes.Contains(t, s.Refused("CREATE CLIENT std TYPE PLUGIN 'pipe' CONFIG {}"), "only `nervixd run`")
	do(s, ingestor("PLUGIN p OPTIONS {'follow' = TRUE}"+acked), emitter("PLUGIN q OPTIONS {}"), "START")
	await(t, o.Root+"/out", rows(2)+rows(2))
	if len(printing(o.Root+"/out")) == 0 {
		t.Fatal("no command runs")
	}
	n.Kill()
	nodes.Within(t, 30*time.Second, "the commands end with their node", func() bool { return len(printing(o.Root+"/out")) == 0 })

	o.Flags = nil
	n = nodes.Start(t, o)
	n.AwaitLog(t, "--allow-exec")
}

// printing lists the processes whose standard output is a file.
func printing(file string) []string {
	all, _ := filepath.Glob("/proc/[0-9]*/fd/1")
	return slices.DeleteFunc(all, func(fd string) bool { to, _ := os.Readlink(fd); return to != file })
}

func TestCommandThatNeverReadsLosesNothing(t *testing.T) {
	root := t.TempDir()
	nodes.WriteFile(t, root+"/in", []byte(rows(3)))
	s := nodes.Start(t, nodes.Options{Root: root, Flags: []string{"--allow-exec"}}).Dial()
	// The first time it fails when its input is there, without taking any.
	nodes.WriteFile(t, root+"/sink", []byte("test -e tried && exec cat >out; touch tried; until read -t 0; do sleep 0.01; done; exit 1"))
	do(s, head, command("p", "bash sink"), ingestor("FILE files PATH 'in'"+acked), emitter("PLUGIN p OPTIONS {}"), "START")
	await(t, root+"/out", rows(3))
}
