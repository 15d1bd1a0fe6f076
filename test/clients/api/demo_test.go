// SPDX-License-Identifier: Apache-2.0

package api

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestLiveDemo runs the script of make demo-live in a copy of its files, logs in with the code that it
// prints, and stops it as Ctrl-C does.
func TestLiveDemo(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a window to close")
	}
	t.Parallel()
	root := t.TempDir()
	cli, err := nodes.CLI()
	for _, step := range []error{
		err, os.CopyFS(root+"/examples/live", os.DirFS("../../../examples/live")), os.Mkdir(root+"/bin", 0o755),
		os.Symlink(cli, root+"/bin/nervix"), os.Symlink(nodes.Built().Daemon, root+"/bin/nervixd"),
	} {
		nodes.NoError(t, step)
	}
	var out nodes.Output
	demo := exec.Command("sh", filepath.Join(root, "examples/live/run.sh"))
	demo.Stdout, demo.Stderr, demo.SysProcAttr = &out, &out, &syscall.SysProcAttr{Setpgid: true}
	nodes.NoError(t, demo.Start())
	group := -demo.Process.Pid
	defer func() {
		if demo.ProcessState == nil {
			_ = syscall.Kill(group, syscall.SIGKILL)
			_ = demo.Wait()
			t.Log(&out)
		}
	}()
	var printed []string
	pattern := regexp.MustCompile(`(?s)console: http://(\S+)/console/\nlogin code: (\S+) .*For a new code`)
	nodes.Eventually(t, "the demo prints a login", func() bool {
		printed = pattern.FindStringSubmatch(out.String())
		return printed != nil
	})

	c := apitest.Anonymous(t, &nodes.Node{Console: printed[1]})
	bearer := "Bearer " + c.Post("/login", object{"code": printed[2]}).Want(200, "").Get("token")
	nodes.Eventually(t, "the window has results", func() bool {
		traffic := c.Get("/domains/wind/traffic", "Authorization", bearer).Want(200, "")
		rows, _ := strconv.Atoi(traffic.Get("nodes.emitter/archive.in.total"))
		return rows > 0
	})

	_ = syscall.Kill(group, syscall.SIGINT)
	err = demo.Wait()
	if code := demo.ProcessState.ExitCode(); code != 0 && code != 130 || syscall.Kill(group, 0) == nil {
		t.Errorf("Ctrl-C must end the script and its node: %v\n%s", err, &out)
	}
}
