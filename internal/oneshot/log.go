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
		// The error comes from another process as text.
		if a.Key == "error" && strings.Contains(a.Value.String(), "write standard output: broken pipe") {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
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
