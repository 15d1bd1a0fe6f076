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
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

const (
	// pollPerFile lengthens the poll interval, so that polling uses the same share of a CPU for any
	// number of files.
	pollPerFile = 200 * time.Microsecond
	// listingShare does the same for ** over a large tree with few matches: the pause is at least
	// this multiple of the time that listing took.
	listingShare = 5
	// turnBytes is how much of a followed file is read before the next file.
	turnBytes = 1 << 20
	// openedAtOnce is the most files that Open examines, because Open has a timeout. Otherwise the
	// first Read does it.
	openedAtOnce = 1000
	// quickToDecode is the largest position that Open verifies. Its file may have been compressed.
	quickToDecode = 16 << 20
)

// pattern reads all files that match a path, with one position per file. A scan assigns files to
// members and queues those with unread data. Without FOLLOW there is only one scan.
type pattern struct {
	*shared
	folder // its name is the pattern
	// literal reports that the name is one path; otherwise glob is its parsed form.
	literal bool
	glob    fileroot.Glob
	follow  bool
	order   order
	// whole says that each file is one payload.
	whole bool
	log   *slog.Logger
	share share

	members  []*member // in order of their numbers
	parked   []*member // oldest first
	adopted  uint32    // number of the partition that holds adoptedMark, or 0
	absence  absence
	numbered uint32 // the greatest number that was given
	listed   *scan  // a scan that has listed its files and is yet to run
	nextScan vtime.Mono
	scanned  lastScan

	queue   []*member
	reading *member // the first of the queue, once lines stands in its file
	turnEnd int64   // the offset at which it gives way
	lines   lines
	// runs are the deliveries that are not acknowledged, in their order.
	runs       []run
	lateWrites lateWrites

	// What the host has yet to hear.
	changed          []*member
	retired, evicted []uint32
	gaps             gapList
	// unread maps skipped names to reasons; told is the version that the host has.
	unread, told map[string]string
	// harmless has the names in unread that leave out no record.
	harmless map[string]bool
	// incomplete reports that a finite source skips a file other than the node's own.
	incomplete bool
}

// run is a sequence of consecutive deliveries from one member, up to an offset.
type run struct {
	of  *member
	end int64
}

// begin lists the files. previous is the position that single stored, or nil.
func (p *pattern) begin(previous *member) (out sdk.SourceOpened, err error) {
	slices.SortStableFunc(p.parked, func(a, b *member) int { return cmp.Compare(a.parking.since, b.parking.since) })
	if p.listed, err = p.newScan(); err != nil {
		return out, err
	}
	if previous != nil {
		p.listed.adopt(previous)
	}
	matching := p.listed.matching.all
	if len(matching) == 0 && !p.follow && !p.matchedBefore() {
		return out, sdk.Definitive(errors.New(noMatch + "; check the path (with FOLLOW, views and ingestors wait for files)"))
	}
	// Verifying a position can take long in a file that is compressed or read WHOLE.
	known := slices.Concat(p.members, p.parked)
	slow := len(known) > 0 && (p.whole || p.literal ||
		slices.ContainsFunc(matching, func(one beside) bool { return packedName(one.name) }) ||
		slices.ContainsFunc(known, func(m *member) bool { return m.last.end > quickToDecode }))
	if len(matching)+len(p.members) <= openedAtOnce && !slow && !p.divided() {
		p.listed.run()
		p.listed, p.changed, p.retired, p.evicted = nil, nil, nil, nil
	}
	for _, m := range slices.Concat(p.members, p.parked) {
		out.Partitions = append(out.Partitions, m.partition())
	}
	if p.scanned.partition == 0 {
		p.scanned.partition = p.nextNumber()
	}
	out.Partitioned, out.Partitions = true, append(out.Partitions, p.scanned.stored())
	if p.adopted != 0 {
		out.Partitions = append(out.Partitions, sdk.Partition{Number: p.adopted, Identity: []byte(adoptedMark)})
	}
	if p.literal {
		out.Constants = map[string]string{"path": strings.ToValidUTF8(p.root.Path(p.name), "\uFFFD")}
	}
	return out, nil
}

func (p *pattern) nextNumber() uint32 {
	p.numbered = p.share.NextNumber(p.numbered)
	return p.numbered
}

// covers reports whether the path or glob includes a name.
func (p *pattern) covers(name string) bool { return name == p.name || p.glob.Match(name) }

// matchedBefore distinguishes files that have disappeared from a path that is probably misspelled.
func (p *pattern) matchedBefore() bool {
	return slices.ContainsFunc(p.members, func(m *member) bool { return p.covers(m.name) }) ||
		len(p.members) == 0 && len(p.parked) > 0 && p.parked[len(p.parked)-1].parking.reason != excluded
}

func (p *pattern) read(ctx context.Context, b *sdk.Batch) error {
	if p.listed == nil && p.follow {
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
			p.listed = s
		}
	}
	if s := p.listed; s != nil {
		switch asking := p.share.asking; {
		case !s.assign(b) && asking:
			return awaitAssignment(ctx)
		case p.share.asking:
			return nil // sends the request
		case p.told != nil:
			s.run()
		default: // the first scan may have to verify many positions
			if err := p.resuming.during(ctx, s.run); err != nil {
				return err
			}
		}
		if p.listed = nil; p.divided() && !p.share.listed && len(s.matching.all) > 0 {
			p.share.listed = true
			p.tell(b)
			b.CaughtUp(0)
			return nil // a row would cancel that notice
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

// tell sends the results of the last scan to the host.
func (p *pattern) tell(b *sdk.Batch) {
	p.gaps.report(b)
	if p.unread == nil {
		return
	}
	for _, number := range p.evicted {
		b.Retire(number)
	}
	for _, m := range p.changed {
		b.Announce(m.last.partition, m.name, m.partition().Identity)
	}
	for _, m := range p.members {
		if !m.due && !m.queued {
			m.reportEnd(b)
		}
	}
	for _, m := range p.parked { // they must not hold a watermark
		m.reportEnd(b)
	}
	if len(p.changed)+len(p.retired) > 0 {
		b.Announce(p.scanned.partition, "", p.scanned.stored().Identity)
	}
	if p.incomplete {
		b.Incomplete()
	}
	for _, number := range p.retired {
		b.Retire(number)
	}
	for name, why := range p.unread {
		switch {
		case p.told[name] == why:
		case p.harmless[name]:
			b.UnreadHarmless(name, why)
		default:
			b.Unread(name, why)
		}
	}
	for name := range p.told {
		if p.unread[name] == "" {
			b.Unread(name, "")
		}
	}
	p.changed, p.retired, p.evicted, p.told, p.unread = nil, nil, nil, p.unread, nil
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
		m.reportEnd(b)
		if m.file.packed() && m.seal(m.file) {
			b.Announce(m.last.partition, m.name, m.partition().Identity)
		}
	case p.follow && (m.file == nil || errors.Is(err, errRewritten) || errors.Is(err, errEncoding) ||
		errors.Is(err, textstream.ErrUnsupported)):
		// The next scan determines what happened to the file.
		m.seen, m.queued = stamp{}, false
	default:
		return fmt.Errorf("%s: %w", m.path, withoutPath(err))
	}
	p.queue, p.reading = p.queue[1:], nil
	p.rest(m)
	return nil
}

// tellDamage lists a member as unread if its file is truncated or corrupt.
func (p *pattern) tellDamage(m *member, b *sdk.Batch) {
	if m.damage = m.file.damage(); m.damage == nil {
		return
	}
	if m.found.name != m.name && m.found.name != "" {
		m.damage = fmt.Errorf("rotated to %s: %w", m.found.name, m.damage)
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
	if p.whole && p.reading != m {
		m.divided = p.framing.IsCSV() || p.framing == framing.Avro || oversizedArray(m.file, &p.lines.split)
	}
	if p.whole && !m.divided {
		err = cmp.Or(m.whole(m.file, p.lines.split.Limit, b), io.EOF)
	} else {
		err = p.deliverLines(m, b)
	}
	if m.last.place != before.place {
		p.runs = append(p.runs, run{m, m.last.end})
		m.unsettled++
		m.reportLate(b)
	}
	if m.file.packed() {
		m.checkpoints = m.file.unpacked.Checkpoints
	}
	changed, failed := m.trackArchive()
	if changed {
		b.Announce(m.last.partition, m.name, m.partition().Identity)
	}
	return cmp.Or(failed, err)
}

func (p *pattern) deliverLines(m *member, b *sdk.Batch) error {
	if p.reading != m {
		if err := m.seek(&p.lines, m.file); err != nil {
			return err
		}
		p.reading, p.turnEnd = m, m.last.end+turnBytes
		if p.order.byTime { // only what is appended meanwhile waits for the other files
			p.turnEnd = max(p.turnEnd, m.seen.size+1)
		}
	}
	if m.file.compressed { // a last line without its end counts only if the file proves sound
		p.lines.tail = true
		if err := m.fill(&p.lines, b); err != io.EOF || m.file.damage() != nil {
			return err
		}
		p.lines.tail, m.finite, m.reserve = false, false, reserve{}
		return m.fill(&p.lines, b)
	}
	if p.follow && !p.whole {
		p.lines.tail = !m.superseded && (m.departure == nil || !m.departure.complete)
		p.lines.again()
	}
	err := m.fill(&p.lines, b)
	m.reserve = p.lines.reserve()
	return err
}

func (p *pattern) repeat(at position, with *lines, b *sdk.Batch) error {
	m := p.numberedMember(at.partition)
	if m == nil {
		return errors.New("cannot redeliver a record: its file is no longer being read")
	}
	if err := p.reach(m); err != nil {
		return fmt.Errorf("%s: line %d cannot be read again: %w", m.path, at.line, withoutPath(err))
	}
	defer p.rest(m)
	if p.whole && !m.divided {
		return m.repeatWhole(m.file, at, with.split.Limit, b)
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
	p.lateWrites.close()
	for _, m := range p.members {
		p.release(m)
	}
	return nil
}
