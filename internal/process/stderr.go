// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/observe"
)

// Stderr takes the messages that are not log records. Each Write must be one whole message.
var Stderr io.Writer = plain.Writer{To: os.Stderr}

// UseJSONMessages makes Stderr write log records, so that every line on standard error is a JSON object.
func UseJSONMessages() {
	if _, already := Stderr.(messageLog); !already {
		log, _ := observe.NewLogger(os.Stderr, "json", slog.LevelInfo) // the format is valid
		Stderr = messageLog{log}
	}
}

// PrintError prints the error that ends a command.
func PrintError(err error) {
	if m, ok := Stderr.(messageLog); ok {
		m.log.Error(err.Error())
		return
	}
	fmt.Fprintln(Stderr, "nervixd:", err)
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
