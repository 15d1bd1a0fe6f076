// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/nervix-go/nervix/connectors/pipe"
	"github.com/nervix-go/nervix/connectors/pipe/pipeconn"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// The streams of the host follow the two descriptors that every connector gets. streamsKey is in the environment when they do, and says how
// many processes have had them.
const (
	inFD, outFD = 5, 6
	streamsKey  = "NERVIX_STREAMS"
)

func pipeConnector() sdk.Connector {
	var s pipeconn.Streams
	if turn := os.Getenv(streamsKey); turn != "" {
		syscall.CloseOnExec(inFD)
		syscall.CloseOnExec(outFD)
		s = pipeconn.Streams{In: os.NewFile(inFD, "standard input"), Out: os.NewFile(outFD, "standard output"), Torn: turn != "1"}
	}
	return pipeconn.Connector(s)
}

// Equip applies the flags to a connector of the kind pipe. It returns any other unchanged.
func (s *Set) Equip(c supervise.Installed) supervise.Installed {
	if c.Descriptor.Kind != pipe.Kind {
		return c
	}
	c.Admit, c.Unlisted = s.admit, !s.AllowExec && s.Streams == nil
	if s.Streams == nil {
		return c
	}
	c.Shared = true // the streams can have one reader and one writer
	var turns atomic.Int64
	prepare := c.Prepare
	c.Prepare = func(cmd *exec.Cmd) {
		if prepare != nil {
			prepare(cmd)
		}
		cmd.ExtraFiles = append(cmd.ExtraFiles, os.Stdin, cmp.Or(s.Stdout, os.Stdout))
		cmd.Env = append(cmd.Env, fmt.Sprintf("%s=%d", streamsKey, turns.Add(1)))
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a mere group of its own would be stopped for reading a terminal
	}
	return c
}

func (s *Set) admit(client map[string]string) error {
	switch command, runs := client[pipe.Command]; {
	case runs && strings.TrimSpace(command) == "":
		return errors.New("'command' is empty; name a program, or leave the key out for standard input and output")
	case runs && !s.AllowExec:
		return errors.New("a 'command' runs only where nervixd was started with --allow-exec")
	case !runs && s.Streams == nil:
		return errors.New(
			"only `nervixd run` can use standard input and output; specify a program with CONFIG {'command' = '..'}")
	case !runs:
		s.Streams.Store(true)
	}
	return nil
}
