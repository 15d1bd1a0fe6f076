// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"errors"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// outputPipe reads the standard output or error of a connector. It ends with the connector, not with the last writer: a helper that left
// the process group may keep the pipe open, and write to it, for as long as it likes.
type outputPipe struct {
	file *os.File
	rest io.Reader // what the pipe held at the end; nil before
}

// end lets Read give what the pipe holds, and then io.EOF. It may be called while another goroutine reads.
func (p *outputPipe) end() { _ = p.file.SetReadDeadline(time.Unix(1, 0)) } // fails if the reader has finished

// Read implements io.Reader.
func (p *outputPipe) Read(b []byte) (int, error) {
	if p.rest == nil {
		n, err := p.file.Read(b)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if err := p.file.SetReadDeadline(time.Time{}); err != nil {
			return 0, err
		}
		held, err := unix.IoctlGetInt(int(p.file.Fd()), unix.TIOCINQ)
		if err != nil {
			return 0, err
		}
		p.rest = io.LimitReader(p.file, int64(held))
	}
	return p.rest.Read(b)
}
