// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// NervixCommand prepares a run of the CLI. If n is not nil, it connects to that node.
func NervixCommand(t testing.TB, n *Node, arguments ...string) *exec.Cmd {
	t.Helper()
	cli, err := CLI()
	NoError(t, err)
	c := exec.Command(cli, arguments...)
	if n != nil {
		c.Env = append(os.Environ(), "NERVIX_CONTEXT="+filepath.Join(n.Data, "context.json"))
	}
	return c
}

// Nervix runs NervixCommand in dir until it ends.
func Nervix(t testing.TB, n *Node, dir string, arguments ...string) Finished {
	t.Helper()
	return RunCommand(t, dir, NervixCommand(t, n, arguments...))
}

// Pipe runs a program with a text as its standard input, and returns its standard output. The program
// must succeed.
func Pipe(t testing.TB, input, program string, arguments ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	c := exec.CommandContext(t.Context(), program, arguments...)
	c.Stdin, c.Stderr = strings.NewReader(input), &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%.2000s%s", program, arguments, err, out, &stderr)
	}
	return string(out)
}

// VerifyConnector runs `nervixd connector verify` on a program in dir. It must succeed, and exactly
// the given number of checks must hold, apart from those of traits.
func VerifyConnector(t testing.TB, dir, program string, config map[string]any, holding int) {
	t.Helper()
	WriteFile(t, filepath.Join(dir, "verify.json"), Must(json.Marshal(config)))
	done := Run(t, dir, "connector", "verify", program, "--config", "verify.json", "--format", "jsonl", "--timeout", "90s")
	held := 0
	for line := range strings.Lines(done.Stdout) {
		if strings.Contains(line, `"holds"`) && !strings.Contains(line, `"check":"trait.`) {
			held++
		}
	}
	if done.Code != 0 || held != holding {
		t.Fatalf("%+v", done)
	}
}
