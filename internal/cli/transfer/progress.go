// SPDX-License-Identifier: Apache-2.0

package transfer

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// The intervals between progress updates. A terminal has one line redrawn; other outputs get new lines.
const (
	terminalEvery = 100 * time.Millisecond
	lineEvery     = 5 * time.Second
)

// progress prints the progress of an upload. A short upload prints only its final line, or nothing on a
// terminal.
type progress struct {
	to       io.Writer
	resource string
	terminal bool
	every    time.Duration
	now      func() vtime.Mono
	shown    vtime.Mono // time of the last printed update
	drawn    bool       // the line is on the terminal
	sent     int64      // bytes at the last update, like total
	total    int64
}

func newProgress(to io.Writer, resource string) *progress {
	if w, ok := to.(plain.Writer); ok {
		to = w.To // the line is redrawn by escape codes
	}
	p := &progress{to: to, resource: plain.Line(resource), every: lineEvery, now: osclock.Mono}
	if f, ok := to.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			p.terminal, p.every = true, terminalEvery
		}
	}
	p.shown = p.now()
	return p
}

func (p *progress) update(sent, total int64) {
	p.sent, p.total = sent, total
	now := p.now()
	if now.Sub(p.shown) < p.every {
		return
	}
	p.shown = now
	if p.terminal {
		p.drawn = true
		fmt.Fprint(p.to, "\r"+p.line()+"\x1b[K")
		return
	}
	fmt.Fprintln(p.to, p.line())
}

func (p *progress) line() string {
	return fmt.Sprintf("nervix: uploading %s: %d %% of %s", p.resource, p.sent*100/max(1, p.total), mebibytes(p.total))
}

// end erases the line on a terminal. Elsewhere it prints a final line if the upload succeeded.
func (p *progress) end(succeeded bool) {
	switch {
	case p.drawn:
		fmt.Fprint(p.to, "\r\x1b[K")
	case succeeded && !p.terminal:
		p.sent = p.total
		fmt.Fprintln(p.to, p.line())
	}
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// archiveProgress redraws one line on a terminal, and writes nothing elsewhere.
type archiveProgress struct {
	to    io.Writer // nil without a terminal
	next  osclock.Deadline
	drawn bool
}

func newArchiveProgress(to io.Writer) *archiveProgress {
	p := &archiveProgress{next: osclock.After(0)}
	if to = unescaped(to); isTTY(to) {
		p.to = to
	}
	return p
}

func (p *archiveProgress) update(now client.BackupProgress) {
	if p.to == nil || p.next.Left() > 0 {
		return
	}
	line := "nervix: " + plain.Line(now.Phase)
	if now.Total > 0 {
		line += fmt.Sprintf(": %d %% of %s", now.Bytes*100/now.Total, mebibytes(int64(now.Total)))
	} else if now.Bytes > 0 {
		line += ": " + mebibytes(int64(now.Bytes))
	}
	fmt.Fprint(p.to, "\r"+line+"\x1b[K")
	p.next, p.drawn = osclock.After(terminalEvery), true
}

func (p *archiveProgress) clear() {
	if p.drawn {
		fmt.Fprint(p.to, "\r\x1b[K")
	}
}
