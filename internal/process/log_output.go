// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/observe"
)

// logTimeout is how long a line may wait for the reader of the log.
const logTimeout = 2 * time.Second

// logOutput keeps a reader that has stopped reading, like a pager or a hung collector, from holding up
// everything that logs. A line is written when Write returns, so an exit loses none. Behind a line
// that is stuck, others are dropped and counted.
type logOutput struct {
	to io.Writer
	// direct writes to the same place without this guard, to tell of dropped lines in the format of the log.
	direct *slog.Logger
	mu     sync.Mutex
	// stuck is closed when the write that timed out ends. Nothing can interrupt it, so at worst it ends with the process.
	stuck   chan struct{}
	dropped int
}

// NodeLogger returns a logger that drops lines instead of blocking if nobody reads its output.
func NodeLogger(to io.Writer, format string, level slog.Level) (*slog.Logger, error) {
	direct, err := observe.NewLogger(to, format, level)
	if err != nil {
		return nil, err
	}
	return observe.NewLogger(&logOutput{to: to, direct: direct}, format, level)
}

// Write takes one line and never fails.
func (o *logOutput) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.stuck != nil {
		select {
		case <-o.stuck:
		default:
			o.dropped++
			return len(line), nil
		}
	}
	written, dropped, own := make(chan struct{}), o.dropped, bytes.Clone(line)
	o.stuck, o.dropped = nil, 0
	go func() {
		defer close(written)
		if dropped > 0 {
			o.direct.Warn("lines were dropped while the log was not read", "lines", dropped)
		}
		_, _ = o.to.Write(own)
	}()
	logDeadline := osclock.NewAlarm(logTimeout)
	defer logDeadline.Stop()
	select {
	case <-written:
	case <-logDeadline.C():
		o.stuck = written
	}
	return len(line), nil
}
