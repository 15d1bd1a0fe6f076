// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/observe"
)

// stderr takes the messages that are not log records. Each Write must be one whole message.
var stderr io.Writer = plain.Writer{To: os.Stderr}

// followLogFormat makes stderr write log records if the command has --log-format json, so that every
// line on standard error is a JSON object.
func followLogFormat(c *cobra.Command) {
	_, already := stderr.(messageLog)
	format, _ := c.Flags().GetString("log-format") // empty if the command has no such flag
	if format == "json" && !already {
		log, _ := observe.NewLogger(os.Stderr, format, slog.LevelInfo) // the format is valid
		stderr = messageLog{log}
	}
}

// printError prints the error that ends a command.
func printError(err error) {
	if m, ok := stderr.(messageLog); ok {
		m.log.Error(err.Error())
		return
	}
	fmt.Fprintln(stderr, "nervixd:", err)
}

// messageLog turns each Write into a log record, at the level that the text begins with.
type messageLog struct{ log *slog.Logger }

// Write implements io.Writer.
func (m messageLog) Write(p []byte) (int, error) {
	text := strings.TrimPrefix(strings.TrimSpace(string(p)), "nervixd: ")
	level := slog.LevelInfo
	switch {
	case strings.HasPrefix(text, "error"):
		level = slog.LevelError
	case strings.HasPrefix(text, "warning"):
		level = slog.LevelWarn
	}
	m.log.Log(context.Background(), level, text)
	return len(p), nil
}
