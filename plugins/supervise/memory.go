// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"fmt"
	"os"
	"os/exec"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// privateMemory returns the resident bytes of a process without its files and shared memory, or 0 if it
// has ended. The processes of one program share its code, which would otherwise count for each.
func privateMemory(pid int) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	var size, resident, shared int64 // in pages
	if _, err := fmt.Sscan(string(text), &size, &resident, &shared); err != nil {
		return 0
	}
	return (resident - shared) * int64(os.Getpagesize())
}

// withHeapLimit has the Go runtime of a connector collect its garbage before that reaches limit bytes.
func withHeapLimit(c Installed, limit int64) Installed {
	prepare := c.Prepare
	c.Prepare = func(cmd *exec.Cmd) {
		if prepare != nil {
			prepare(cmd)
		}
		cmd.Env = append(cmd.Env, fmt.Sprintf("GOMEMLIMIT=%d", limit/5*4))
	}
	return c
}

// watchMemory has an incarnation killed if it exceeds Options.MemoryLimit. It returns when ctx ends.
func (p *process) watchMemory(ctx context.Context, l *link) {
	for range osclock.Ticks(ctx, p.options.pingEvery/5) {
		if privateMemory(l.running.PID()) > p.options.MemoryLimit {
			l.cut(fmt.Sprintf("it uses more than the %d MiB of --connector-memory", p.options.MemoryLimit>>20))
			return
		}
	}
}
