// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// A pythonSession sends a line to a script, and reads a line with "ok" or an error in response. The test
// fails if the script has ended the session.
type pythonSession func(request string) error

// startPython runs a command until the test ends, and returns sessions that can be used concurrently.
// The script reads the requests of session i from file descriptor 3+2i, and responds on the next.
func startPython(t *testing.T, sessionCount int, python, script string, arguments ...string) []pythonSession {
	c := exec.CommandContext(t.Context(), python, append([]string{script}, arguments...)...)
	c.Stderr = t.Output()
	var sessions []pythonSession
	for range sessionCount {
		scriptInput, requests, err := os.Pipe()
		nodes.NoError(t, err)
		responses, scriptOutput, err := os.Pipe()
		nodes.NoError(t, err)
		c.ExtraFiles = append(c.ExtraFiles, scriptInput, scriptOutput)
		lines := bufio.NewScanner(responses)
		sessions = append(sessions, func(request string) error {
			fmt.Fprintln(requests, request)
			if !lines.Scan() && t.Context().Err() == nil {
				t.Errorf("%s has ended", script)
			}
			if lines.Text() != "ok" {
				return errors.New(lines.Text())
			}
			return nil
		})
	}
	nodes.NoError(t, c.Start())
	t.Cleanup(func() { _ = c.Wait() })
	for _, file := range c.ExtraFiles {
		nodes.NoError(t, file.Close())
	}
	return sessions
}
