// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Warnings holds the problems of a sink that do not stop its writes, such as a failed compaction.
// DESCRIBE EMITTER shows each one until the sink clears it or another sink is opened in its place.
//
// It is safe for concurrent use. A nil *Warnings discards everything.
type Warnings struct {
	log *slog.Logger

	mu    sync.Mutex
	texts map[string]string // by subject
	// conn is nil while no notice may be sent on the channel.
	conn    *wire.Conn
	channel uint32
}

// Set replaces the warning about a subject, which only identifies it and is not shown. An empty text
// clears it. text should say what is wrong and what to do, and must not quote a payload.
//
// A warning is also logged when it begins. The host shows at most 32, with 2 KiB of each.
func (w *Warnings) Set(subject, text string) {
	if w == nil {
		return
	}
	text = strings.ToValidUTF8(text[:min(len(text), wire.MaxWarningBytes)], "\uFFFD")
	w.mu.Lock()
	defer w.mu.Unlock()
	previous := w.texts[subject]
	if text == previous {
		return
	}
	if previous == "" && w.log != nil {
		w.log.Warn(text)
	}
	if text == "" {
		delete(w.texts, subject)
	} else {
		w.texts[subject] = text
	}
	w.send()
}

func newWarnings(log *slog.Logger) *Warnings { return &Warnings{log: log, texts: map[string]string{}} }

// attach sends the warnings so far, and later changes, on a channel.
func (w *Warnings) attach(conn *wire.Conn, channel uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conn, w.channel = conn, channel
	if len(w.texts) > 0 {
		w.send()
	}
}

// detach returns once no further notice is sent.
func (w *Warnings) detach() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conn = nil
}

// send writes a notice with all warnings. The caller holds mu, which keeps the notices in order.
func (w *Warnings) send() {
	if w.conn == nil {
		return
	}
	subjects := slices.Sorted(maps.Keys(w.texts))
	notice := &pluginv1.SinkNotice{}
	for _, subject := range subjects[:min(len(subjects), wire.MaxWarnings)] {
		notice.Warnings = append(notice.Warnings, w.texts[subject])
	}
	body, _ := proto.Marshal(notice) // the texts are valid UTF-8
	// A broken connection ends the process.
	_ = w.conn.Write(wire.Header{Kind: wire.KindNotice, Channel: w.channel}, body)
}
