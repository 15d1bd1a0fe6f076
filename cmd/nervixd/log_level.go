// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"log/slog"
	"strings"
)

// LogLevel is the value of --log-level. The zero value is info.
type logLevel struct {
	level slog.Level
	given bool
}

// Set implements pflag.Value.
func (l *logLevel) Set(text string) error {
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		if strings.EqualFold(text, level.String()) {
			*l = logLevel{level: level, given: true}
			return nil
		}
	}
	return errors.New("use debug, info, warn or error")
}

// String implements pflag.Value.
func (l *logLevel) String() string {
	if !l.given {
		return ""
	}
	return strings.ToLower(l.level.String())
}

// Type implements pflag.Value.
func (*logLevel) Type() string { return "level" }
