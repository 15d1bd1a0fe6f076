// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"log/slog"

	"github.com/nervix-go/nervix/plugins/supervise"
)

// terse keeps the routine of a node out of the log of a run. What a connector prints passes: it may be the user's own program.
type terse struct{ slog.Handler }

// Handle implements slog.Handler.
func (h terse) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelWarn && r.Message != supervise.OutputMessage {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h terse) WithAttrs(attrs []slog.Attr) slog.Handler { return terse{h.Handler.WithAttrs(attrs)} }

// WithGroup implements slog.Handler.
func (h terse) WithGroup(name string) slog.Handler { return terse{h.Handler.WithGroup(name)} }

// nodeLog is the log of the node inside a run.
func (o runOptions) nodeLog(log *slog.Logger) *slog.Logger {
	if o.verbose || o.logFormat == "json" {
		return log
	}
	return slog.New(terse{log.Handler()})
}
