// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/engine"
)

// writeSummary prints the summary of a run. If standard output carries rows, it goes to standard error,
// and is JSON if the log is.
func (o Options) writeSummary(report engine.Report, took time.Duration) error {
	switch {
	case o.Quiet && !missedInput(report):
		return nil
	case !o.piped.Load():
		return writeReport(os.Stdout, o.Format, report, took)
	case o.LogFormat == "json":
		return writeReport(os.Stderr, "jsonl", report, took)
	}
	return writeReport(os.Stderr, o.Format, report, took)
}

// outputGone reports whether standard output is a pipe that its reader, such as head, has closed.
func outputGone() bool {
	out := []unix.PollFd{{Fd: int32(unix.Stdout)}}
	_, _ = unix.Poll(out, 0) // a failure sets no event
	return out[0].Revents&unix.POLLERR != 0
}

// outputPaused reports whether standard output is full, as under a pager, which may pause indefinitely.
func outputPaused() bool {
	out := []unix.PollFd{{Fd: int32(unix.Stdout), Events: unix.POLLOUT}}
	_, _ = unix.Poll(out, 0)
	return out[0].Revents == 0
}

// unclosed returns an error if a sink accepted all rows and then failed, as an external command can.
func unclosed(e *engine.Engine) error {
	if e.SinkUnclosed() {
		return errors.New("a sink did not finish, so its output may be incomplete; see the warning above")
	}
	return nil
}

// missedInput reports whether a run has rejected rows or left input unread.
func missedInput(r engine.Report) bool {
	return slices.ContainsFunc(r.Ingestors, func(i engine.IngestorReport) bool {
		return total(i.Rejected) > 0 || len(i.Unread) > 0 || i.Gaps.Count > 0
	}) ||
		slices.ContainsFunc(r.Processors, func(p engine.ProcessorReport) bool { return total(p.Rejected) > 0 }) ||
		slices.ContainsFunc(r.Emitters, func(e engine.EmitterReport) bool { return total(e.Rejected) > 0 })
}
