// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// tool runs a command at the top of the checkout.
func tool(t *testing.T, words ...string) {
	t.Helper()
	c := exec.Command(words[0], words[1:]...)
	c.Dir = "../../.."
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", words, err, out)
	}
}

func runsTheTour(t *testing.T, daemon, tour string) {
	t.Helper()
	if done := nodes.RunCommand(t, tour, exec.Command(daemon, "run", "first.nspl")); done.Code != 0 || done.Stderr != "" {
		t.Fatalf("exit %d\n%s", done.Code, done.Stderr)
	}
	if got := string(nodes.ReadFile(t, tour+"/out/first.ndjson")); strings.Count(got, "\n") != 6 {
		t.Errorf("want six orders:\n%s", got)
	}
}

func TestGoInstall(t *testing.T) {
	if testing.Short() {
		t.Skip("builds an installation")
	}
	bin, tour := t.TempDir(), t.TempDir()
	tool(t, "env", "GOBIN="+bin, "go", "install", "./cmd/nervixd")
	tool(t, "cp", "examples/tour/first.nspl", "examples/tour/orders.ndjson", tour)
	runsTheTour(t, bin+"/nervixd", tour)
}

func TestArchive(t *testing.T) {
	if testing.Short() {
		t.Skip("builds an installation")
	}
	dist, top := t.TempDir(), t.TempDir()
	build := []string{"make", "dist-programs", "GZIP=-1", "BIN=" + t.TempDir(), "DIST=" + dist, "RELEASE=" + t.TempDir()}
	if ready := os.Getenv("NERVIX_PROGRAMS"); ready != "" {
		build = append(build, "--old-file=build", "--old-file=lake", "BIN="+ready)
	}
	tool(t, build...)
	archives, _ := filepath.Glob(dist + "/nervix-[0-9]*-linux-" + runtime.GOARCH + ".tar.gz")
	if len(archives) != 1 {
		t.Fatalf("archives: %v", archives)
	}
	tool(t, "tar", "-C", top, "--strip-components=1", "-xf", archives[0])
	for _, name := range []string{"nervixd", "nervix", "nervix-connectors", "nervix-connectors-lake"} {
		program := nodes.Must(elf.Open(top + "/bin/" + name))
		if program.Section(".symtab") != nil {
			t.Errorf("%s is not stripped", name)
		}
		program.Close()
	}
	runsTheTour(t, top+"/bin/nervixd", top+"/examples/tour")
	tool(t, top+"/bin/nervix", "check", top+"/examples/tour/first.nspl")
	tool(t, top+"/examples/weather/demo.sh")
	for _, name := range []string{"bin/connectors/file.json", "completion/nervix.bash", "completion/_nervixd", "completion/nervixd.fish", "licenses/github.com/spf13/cobra/LICENSE.txt"} {
		if len(nodes.ReadFile(t, top+"/"+name)) == 0 {
			t.Errorf("%s is empty", name)
		}
	}
	// The program of the unit is there, and knows its flags.
	start := regexp.MustCompile(`ExecStart=/opt/nervix(.*)`).FindSubmatch(nodes.ReadFile(t, top+"/systemd/nervixd.service"))
	tool(t, "sh", "-c", top+string(start[1])+" --help")
}
