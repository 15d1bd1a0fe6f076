// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/nervix-go/nervix/internal/cli"
)

func TestTheFirstSignalEndsACheck(t *testing.T) {
	if os.Getenv("NERVIX_TEST_CHECK") != "" {
		os.Args = []string{"nervix", "check", "-"}
		main()
	}
	check := exec.CommandContext(t.Context(), "sh", "-c", `trap "" INT; exec "$0" -test.timeout 1m -test.run `+t.Name(), os.Args[0])
	check.Env = append(os.Environ(), "NERVIX_TEST_CHECK=1")
	input, err := check.StdinPipe()
	if err != nil || check.Start() != nil {
		t.Fatal("the check did not start", err)
	}
	if _, err := input.Write(make([]byte, 2<<20)); err != nil { // more than a pipe holds, so the check is reading
		t.Fatal(err)
	}
	err = errors.Join(check.Process.Signal(os.Interrupt), check.Wait())
	if check.ProcessState.ExitCode() != cli.ExitFailed {
		t.Error(err)
	}
}
