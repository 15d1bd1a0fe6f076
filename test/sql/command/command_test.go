// SPDX-License-Identifier: Apache-2.0

// Package command tests `nervixd sql`.
package command

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/creack/pty"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestMain(m *testing.M) { nodes.Main(m) }

// TestScripts runs the scripts in testdata. Their command `sql CODE ARGS..` runs nervixd sql and expects
// an exit code. A backquote in an argument stands for a single quote.
func TestScripts(t *testing.T) {
	t.Parallel()
	programs := cmp.Or(os.Getenv("NERVIX_PROGRAMS"), filepath.Dir(nodes.Built().Daemon))
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(e *testscript.Env) error {
			e.Setenv("PATH", programs+string(os.PathListSeparator)+e.Getenv("PATH"))
			return nil
		},
		Condition: func(program string) (bool, error) {
			_, err := os.Stat(filepath.Join(programs, program))
			return err == nil, nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"sql": runSQL},
	})
}

func runSQL(ts *testscript.TestScript, _ bool, args []string) {
	command := []string{"sql"}
	for _, arg := range args[1:] {
		command = append(command, strings.ReplaceAll(arg, "`", "'"))
	}
	code := 0
	err := ts.Exec("nervixd", command...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code, err = exit.ExitCode(), nil
	}
	ts.Check(err)
	if strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, want %s", code, args[0])
	}
}

// onTerminal starts a total over standard input, and returns once the terminal shows its progress.
func onTerminal(t *testing.T) (command *exec.Cmd, input io.Closer, screen io.Reader) {
	command = exec.CommandContext(t.Context(), nodes.Built().Daemon, "sql",
		`CREATE TABLE t (k TEXT, n INT) FROM STDIN DECODE JSON; SELECT k, SUM(n) AS total FROM t GROUP BY k ORDER BY k`)
	command.Dir, command.Env = t.TempDir(), append(os.Environ(), "TERM=xterm")
	stdin, err := command.StdinPipe()
	require.NoError(t, err)
	terminal, err := pty.StartWithAttrs(command, nil, nil)
	require.NoError(t, err)
	t.Cleanup(func() { terminal.Close() })
	_, err = io.WriteString(stdin, `{"k":"ann","n":1}`+"\n"+`{"n":5}`+"\n"+`{"k":"ann","n":20}`+"\n")
	require.NoError(t, err)
	output := bufio.NewReader(terminal)
	for shown := ""; !strings.Contains(shown, "3 rows read"); {
		more, err := output.ReadString('\r')
		shown += more
		if err != nil {
			t.Fatalf("%v after %q", err, shown)
		}
	}
	return command, stdin, output
}

func TestTerminalShowsProgressAndTable(t *testing.T) {
	t.Parallel()
	command, input, screen := onTerminal(t)
	require.NoError(t, input.Close())
	shown, _ := io.ReadAll(screen) // a terminal ends with an error
	require.NoError(t, command.Wait())
	const want = "\x1b[Kk     total\r\n----  -----\r\nann      21\r\nNULL      5\r\n(2 rows)\r\n"
	if !strings.HasSuffix(string(shown), want) {
		t.Errorf("the terminal shows %q", shown)
	}
}

func TestInterruptedQueryPrintsNoPartialResult(t *testing.T) {
	t.Parallel()
	command, _, screen := onTerminal(t)
	require.NoError(t, command.Process.Signal(os.Interrupt))
	shown, _ := io.ReadAll(screen) // a terminal ends with an error
	err := command.Wait()
	if err == nil || bytes.Contains(shown, []byte("ann")) || !bytes.Contains(shown, []byte("interrupted before")) {
		t.Errorf("%v; the terminal shows %q", err, shown)
	}
}
