// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"context"
	"log/slog"
	"strings"

	"github.com/nervix-go/nervix/plugins/supervise"
)

// runHandler filters the node's log during a run.
type runHandler struct {
	slog.Handler
	verbose bool
}

// Handle drops routine messages unless verbose; connector output passes, because it may come from the
// user's own command. It also drops the write error that `| head` causes, which the run reports once.
func (h runHandler) Handle(ctx context.Context, r slog.Record) error {
	if !h.verbose && r.Level < slog.LevelWarn && r.Message != supervise.OutputMessage {
		return nil
	}
	for a := range r.Attrs {
		if a.Key == "error" && reportsClosedOutput(a.Value.String()) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

// reportsClosedOutput reports whether the text of a connector's error means that standard output has no
// reader. The name of the file depends on whether the connector runs in this process.
func reportsClosedOutput(text string) bool {
	return strings.Contains(text, "write standard output: broken pipe") ||
		strings.Contains(text, "write /dev/stdout: broken pipe")
}

// WithAttrs implements slog.Handler.
func (h runHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return runHandler{h.Handler.WithAttrs(attrs), h.verbose}
}

// WithGroup implements slog.Handler.
func (h runHandler) WithGroup(name string) slog.Handler {
	return runHandler{h.Handler.WithGroup(name), h.verbose}
}

// nodeLog returns the logger of the node inside a run.
func (o Options) nodeLog(log *slog.Logger) *slog.Logger {
	return slog.New(runHandler{log.Handler(), o.Verbose || o.LogFormat == "json"})
}
