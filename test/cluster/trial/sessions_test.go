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

// A session sends a line to a program, and reads a line with "ok" or an error in response. The test
// fails if the program has ended the session.
type session func(request string) error

// startSessions runs a command until the test ends, and returns sessions that can be used concurrently.
// The program reads the requests of session i from file descriptor 3+2i, and responds on the next.
func startSessions(t *testing.T, sessionCount int, program string, arguments ...string) []session {
	c := exec.CommandContext(t.Context(), program, arguments...)
	c.Stderr = t.Output()
	var sessions []session
	for range sessionCount {
		programInput, requests, err := os.Pipe()
		nodes.NoError(t, err)
		responses, programOutput, err := os.Pipe()
		nodes.NoError(t, err)
		c.ExtraFiles = append(c.ExtraFiles, programInput, programOutput)
		lines := bufio.NewScanner(responses)
		sessions = append(sessions, func(request string) error {
			fmt.Fprintln(requests, request)
			if !lines.Scan() && t.Context().Err() == nil {
				t.Errorf("%s has ended", c)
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
