// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// pollPerFile lengthens the pause between two scans, so that watching takes the same share of a processor however many files there are.
	pollPerFile = 200 * time.Microsecond
	// turnBytes is how much of a followed file is read before the others have their turn.
	turnBytes = 1 << 20
	// openedAtOnce is how many files are looked into within Open, for which the host waits only so long. More are left to the first Read.
	openedAtOnce = 1000
)

// pattern reads all files that match a path, each with a position of its own. A scan (pattern_scan.go) finds out which file is which member and
// queues those that have something to read. Without FOLLOW there is one scan.
type pattern struct {
	*shared
	folder // its name is the pattern
	follow bool
	// whole says that each file is one payload.
	whole bool
	log   *slog.Logger

	members  []*member // in order of their numbers
	numbered uint32    // the greatest number that was given
	listed   *scan     // a scan that Open began and left to Read
	nextScan vtime.Mono
	scanned  lastScan

	queue   []*member
	reading *member // the first of the queue, once lines stands in its file
	turnEnd int64   // the offset at which it gives way
	lines   lines
	// runs are the deliveries that are not acknowledged, in their order.
	runs []run

	// What the host has yet to hear.
	changed []*member
	retired []uint32
	// unread says by name why a file is left out; told is what the host knows of that.
	unread, told map[string]string
	// incomplete says that a file is left out for good, and not because it belongs to the node.
	incomplete bool
}

// run is deliveries in a row of one member, up to an offset.
type run struct {
	of  *member
	end int64
}

func (p *pattern) begin(stored []sdk.Partition) (out sdk.SourceOpened, err error) {
	for _, one := range stored {
		p.restore(one)
	}
	if p.listed, err = p.newScan(); err != nil {
		return out, err
	}
	files := len(p.listed.matching.all) + len(p.members)
	if files == 0 && !p.follow {
		return out, sdk.Definitive(errors.New("no file matches; * stands for any part of one name, and FOLLOW waits for files"))
	}
	// Comparing a position can take long in a file that is compressed or one payload.
	slow := len(p.members) > 0 && (p.whole || slices.ContainsFunc(p.listed.matching.all, func(one beside) bool { return packedName(one.name) }))
	if files <= openedAtOnce && !slow {
		p.listed.run()
		p.listed, p.changed, p.retired = nil, nil, nil
	}
	out.Partitioned = true
	for _, m := range p.members {
		out.Partitions = append(out.Partitions, m.partition())
	}
	if p.follow {
		if p.scanned.partition == 0 {
			p.numbered++
			p.scanned.partition = p.numbered
		}
		out.Partitions = append(out.Partitions, p.scanned.stored())
	}
	return out, nil
}

func (p *pattern) read(ctx context.Context, b *sdk.Batch) error {
	if p.listed != nil {
		if err := p.resuming.during(ctx, p.listed.run); err != nil {
			return err
		}
		p.listed = nil
	} else if p.follow {
		if len(p.queue) == 0 {
			if err := osclock.Wait(ctx, p.nextScan.Sub(osclock.Mono())); err != nil {
				return err
			}
		}
		if !osclock.Mono().Before(p.nextScan) {
			s, err := p.newScan()
			if err != nil {
				return failure(p.root.Path(p.name), err)
			}
			s.run()
		}
	}
	p.tell(b)
	for len(p.queue) > 0 && !b.Full() {
		if err := p.turn(p.queue[0], b); err != nil {
			return err
		}
	}
	if len(p.queue) == 0 && !p.follow {
		return io.EOF
	}
	return nil
}

// tell passes on what the last scan found.
func (p *pattern) tell(b *sdk.Batch) {
	if p.unread == nil {
		return
	}
	for _, m := range p.changed {
		b.Announce(m.last.partition, m.name, m.partition().Identity)
	}
	if p.follow && len(p.changed)+len(p.retired) > 0 {
		b.Announce(p.scanned.partition, "", p.scanned.stored().Identity)
	}
	if p.incomplete {
		b.Incomplete()
	}
	for _, number := range p.retired {
		b.Retire(number)
	}
	for name, why := range p.unread {
		if p.told[name] != why {
			b.Unread(name, why)
		}
	}
	for name := range p.told {
		if p.unread[name] == "" {
			b.Unread(name, "")
		}
	}
	p.changed, p.retired, p.told, p.unread = nil, nil, p.unread, nil
}

// turn reads the first member of the queue until the batch is full or the file ends.
func (p *pattern) turn(m *member, b *sdk.Batch) error {
	err := p.deliver(m, b)
	switch {
	case err == nil && (!p.follow || m.file.packed() || m.departure != nil && m.departure.complete || m.last.end < p.turnEnd):
		return nil // a complete file does not give way, since its successor may be queued behind it; a compressed one would lose its place
	case err == nil:
		p.queue = append(p.queue, m)
	case err == io.EOF:
		m.due, m.queued = false, false
		p.tellDamage(m, b)
		if m.file.packed() && m.seal(m.file) {
			b.Announce(m.last.partition, m.name, m.partition().Identity)
		}
	case p.follow && (m.file == nil || errors.Is(err, errRewritten) || errors.Is(err, errEncoding)): // the next scan finds out what became of it
		m.seen, m.queued = stamp{}, false
	default:
		return fmt.Errorf("%s: %w", m.path, withoutPath(err))
	}
	p.queue, p.reading = p.queue[1:], nil
	p.rest(m)
	return nil
}

// tellDamage lists a member as unread if its file has ended early.
func (p *pattern) tellDamage(m *member, b *sdk.Batch) {
	if m.damage = m.file.damage(); m.damage == nil {
		return
	}
	p.told[m.name] = m.damage.Error()
	if b.Unread(m.name, p.told[m.name]); !p.follow {
		b.Incomplete()
	}
}

func (p *pattern) deliver(m *member, b *sdk.Batch) error {
	err := p.reach(m)
	if err != nil {
		return err
	}
	before := m.last
	if p.whole {
		err = cmp.Or(m.whole(m.file, p.lines.limit, b), io.EOF)
	} else {
		err = p.deliverLines(m, b)
	}
	if m.last.place != before.place {
		p.runs = append(p.runs, run{m, m.last.end})
		m.unsettled++
	}
	return err
}

func (p *pattern) deliverLines(m *member, b *sdk.Batch) error {
	if p.reading != m {
		if err := p.lines.seek(m.file, m.last); err != nil {
			return err
		}
		p.reading, p.turnEnd = m, m.last.end+turnBytes
	}
	if m.file.packed() { // a last line without its end counts only if the file proves sound
		p.lines.tail = true
		if err := m.fill(&p.lines, b); err != io.EOF || m.file.damage() != nil {
			return err
		}
		p.lines.tail, m.reserve = false, reserve{}
		return m.fill(&p.lines, b)
	}
	if p.follow {
		p.lines.tail = m.departure == nil || !m.departure.complete
		p.lines.again()
	}
	err := m.fill(&p.lines, b)
	m.reserve = p.lines.reserve()
	return err
}

func (p *pattern) repeat(at position, with *lines, b *sdk.Batch) error {
	i, ok := slices.BinarySearchFunc(p.members, at.partition, func(m *member, number uint32) int { return cmp.Compare(m.last.partition, number) })
	if !ok {
		return errors.New("a rejected position of a file that is not read")
	}
	m := p.members[i]
	if err := p.reach(m); err != nil {
		return fmt.Errorf("%s: line %d cannot be read again: %w", m.path, at.line, withoutPath(err))
	}
	defer p.rest(m)
	if p.whole {
		return m.repeatWhole(m.file, at, with.limit, b)
	}
	return m.repeat(m.file, at, with, b)
}

func (p *pattern) settled(at position) {
	n := slices.IndexFunc(p.runs, func(r run) bool { return r.of.last.partition == at.partition && r.end >= at.end })
	if n < 0 {
		return
	}
	if p.runs[n].end == at.end {
		n++
	}
	for _, r := range p.runs[:n] {
		r.of.unsettled--
		p.rest(r.of)
	}
	p.runs = p.runs[n:]
}

func (p *pattern) close() error {
	for _, m := range p.members {
		p.release(m)
	}
	return nil
}
