// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/internal/process"
)

// These files in the data directory list emitters as they were when the last run ended. They are only
// hints, so they are not fsynced.
const (
	// failingSinksFile has those whose sinks were failing. The next run applies its changes before any sink
	// is open, and must know which ones to replace before it emits state.
	failingSinksFile = "failing-sinks"
	// repeatingSinksFile has those that may have written rows which the next run redelivers.
	repeatingSinksFile = "repeating-sinks"
)

// emitterList has an element "domain.emitter" for each emitter.
type emitterList []string

func (l emitterList) has(domain ident.Domain, emitter ident.Name) bool {
	return slices.Contains(l, string(domain)+"."+string(emitter))
}

// readEmitterList returns nil if the file is missing or unreadable.
func readEmitterList(data, file string) emitterList {
	text, _ := os.ReadFile(filepath.Join(data, file))
	return strings.Fields(string(text))
}

// warnRepeats names the emitters that may write rows of the previous run again.
func warnRepeats(data string) {
	for _, entry := range slices.Compact(readEmitterList(data, repeatingSinksFile)) {
		domain, emitter, _ := strings.Cut(entry, ".")
		subject := "emitter " + emitter
		if ident.Name(emitter) == model.QueryOutput {
			subject = "the query"
		}
		fmt.Fprintf(process.Stderr, "warning: %s may repeat rows that it has written; "+
			"the previous run of domain %s left rows unacknowledged, and they are redelivered\n", subject, domain)
	}
}

// warnPending names the emitters that end the run with pending changes.
func warnPending(report engine.Report, temporary bool) {
	fate := "the next run retries them"
	if temporary {
		fate = "without --data they are not retried"
	}
	for _, e := range report.Emitters {
		if e.Pending.Count > 0 {
			fmt.Fprintf(process.Stderr, "warning: emitter %s has pending changes: %d (%s); %s\n",
				e.Name, e.Pending.Count, plain.Line(e.Pending.Reason), fate)
		}
	}
}

// writeEmitterList replaces a file with the selected emitters, or removes it if there are none.
func writeEmitterList(data, file string, report engine.Report, selected func(engine.EmitterReport) bool) error {
	var lines []byte
	for _, e := range report.Emitters {
		if selected(e) {
			lines = append(lines, string(e.Domain)+"."+string(e.Name)+"\n"...)
		}
	}
	path := filepath.Join(data, file)
	if len(lines) > 0 {
		return os.WriteFile(path, lines, 0o600)
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
