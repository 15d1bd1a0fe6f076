// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/node/connector"
)

// notices holds what the source reported in this epoch besides rows.
type notices struct {
	// unfinished says that the last row of the next batch is a delivery only if it is whole. Lane only.
	unfinished bool
	incomplete atomic.Bool

	mu     sync.Mutex
	unread map[string]string
	// unmatched counts, by selector, the payloads in which it found nothing. It outlives epochs.
	unmatched map[string]int
}

// Unread returns the input that was neither delivered nor rejected, as reasons by name: a half-
// written record, an unreadable file, or a path that matches nothing.
func (i *Ingestor) Unread() map[string]string {
	i.notices.mu.Lock()
	defer i.notices.mu.Unlock()
	all := make(map[string]string, len(i.notices.unread))
	maps.Copy(all, i.notices.unread)
	for selector, n := range i.notices.unmatched {
		all[selector] = fmt.Sprintf("%s (payloads: %d)", unmatchedReason, n)
	}
	return all
}

const unmatchedReason = "the path matches nothing in some payloads, which yield no rows; check its spelling and case"

// unmatched counts payloads in which the codec's selector found nothing, and logs the first.
func (i *Ingestor) unmatched(selector string, payloads int) {
	n := &i.notices
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.unmatched == nil {
		n.unmatched = make(map[string]int)
	}
	if n.unmatched[selector] == 0 {
		i.logUnread(selector, unmatchedReason)
	}
	n.unmatched[selector] += payloads
}

func (i *Ingestor) logUnread(name, reason string) {
	i.config.Log.Warn("some input is not being read",
		"ingestor", i.plan.Ref.Name, "domain", i.plan.Ref.Domain, "name", name, "reason", reason)
}

// Incomplete reports whether the unread input should fail a finite run.
func (i *Ingestor) Incomplete() bool { return i.notices.incomplete.Load() }

// opened starts an epoch. The source repeats the notices that still apply.
func (n *notices) opened() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.incomplete.Store(false)
	n.unfinished, n.unread = false, make(map[string]string)
}

// leaveOut records why something is not read. An empty reason clears the entry.
func (n *notices) leaveOut(name, reason string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.unread, name)
	if reason != "" && len(n.unread) < connector.MaxPartitions {
		n.unread[name] = reason
	}
}

// SourceNotice implements connector.NoticeEvents.
func (e events) SourceNotice(epoch uint64, n connector.Notice) {
	e.i.lane.Post(lanes.Func(func(*lanes.Lane) {
		if e.life == e.i.next.life && epoch == e.i.epoch && !e.i.closed {
			e.i.notice(n)
		}
	}))
}

func (i *Ingestor) notice(n connector.Notice) {
	i.stats.skipped(n.Skipped)
	i.notices.unfinished = i.notices.unfinished || n.Unfinished
	if n.Incomplete {
		i.notices.incomplete.Store(true)
	}
	for name, reason := range n.Unread {
		i.notices.leaveOut(name, reason)
		if reason != "" {
			i.logUnread(name, reason)
		}
	}
	if !i.partitions.active {
		return
	}
	for _, p := range n.Partitions {
		i.partitions.announce(p)
	}
	for _, number := range n.Retired {
		i.partitions.retire(number)
	}
	i.save()
}

// skipped takes what the present part of the source has skipped so far.
func (s *stats) skipped(n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.o.Skipped = s.before + n
}

// withhold removes a half-written last row from its batch. The row never enters the window, so it
// causes no error and the position stays before it.
func (i *Ingestor) withhold(in *intake) {
	if !in.unfinished {
		return
	}
	in.unfinished = false
	last, whole := int(in.batch.NumRows())-1, in.batch
	payloads := whole.Column(connector.SourcePayload).(*array.Binary)
	if !mayBeCompleted(payloads.Value(last)) {
		return
	}
	decoded, err := i.group.decoder.Decode(i.config.Alloc, payloads, []int32{int32(last)})
	if err != nil {
		return // it fails with its group
	}
	defer decoded.Release()
	if len(decoded.Rejects) == 0 {
		return
	}
	g := group{i: i, batch: whole}
	name := g.partition(last)
	if name == "" {
		name = i.plan.Source.Options["path"]
	}
	i.notices.leaveOut(name, g.place(last)+"the last line is unfinished: the input ends inside a record ("+decoded.Rejects[0].Text+
		"); the position stays before it, and the next START reads it again")
	// Half a line is normal in a log that is being written. Half a document may be the whole input.
	if text := payloads.Value(last); text[0] == '[' || bytes.IndexByte(text, '\n') >= 0 {
		i.notices.incomplete.Store(true)
	}
	in.batch = whole.NewSlice(0, int64(last))
	whole.Release()
	i.session.Grant(in.epoch, 0, 0, 1)
}

// mayBeCompleted reports whether a payload is a proper prefix of a JSON value. Anything else is
// decoded or rejected now, because waiting would not change the result. Trailing NUL bytes are
// space that the writer has yet to fill.
func mayBeCompleted(payload []byte) bool {
	if bytes.HasSuffix(payload, []byte{0}) {
		return true
	}
	return json.NewDecoder(bytes.NewReader(payload)).Decode(new(json.RawMessage)) == io.ErrUnexpectedEOF
}

// partition names the partition of a row; it is empty if the source has none.
func (g *group) partition(row int) string {
	if !g.i.partitions.active {
		return ""
	}
	position := g.batch.Column(connector.SourcePosition).(*array.Binary).Value(row)
	return strings.ToValidUTF8(g.i.partitions.all[connector.PartitionOf(position)].Name, "\uFFFD")
}
