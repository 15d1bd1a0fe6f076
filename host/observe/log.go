// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/nervix-go/nervix/host/kernel/plain"
)

// NewLogger makes the node's logger. format is `text` or `json`.
func NewLogger(w io.Writer, format string, level slog.Level) (*slog.Logger, error) {
	options := &slog.HandlerOptions{Level: level}
	w = plain.Writer{To: w} // the handlers alone let DEL pass, and that of JSON the codes above it too
	switch format {
	case "text":
		return slog.New(slog.NewTextHandler(w, options)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, options)), nil
	default:
		return nil, fmt.Errorf("--log-format %q is unknown: use text or json", format)
	}
}
