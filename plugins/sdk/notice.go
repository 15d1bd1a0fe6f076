// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// Limits of a partitioned source.
const (
	// MaxPartitions is the maximum number of partitions that a source may have at a time.
	MaxPartitions = 100_000
	// MaxPartitionBytes is the maximum combined size of a partition's name and identity.
	MaxPartitionBytes = 1000
)

// Partition is one of several inputs that a source reads independently, such as a file that matches
// a glob. The host stores a position for each partition, and DESCRIBE INGESTOR lists them.
type Partition struct {
	// Number is at least 1, and must not be reused while the source is open. The position of each
	// row must end with it, as a little-endian uint32.
	Number uint32
	// Name is shown to users and need not be unique. A partition without a name is not listed, so a
	// source can use one to store its own data.
	Name string
	// Identity is defined by the connector. Position is that of the last acknowledged row, or empty
	// if there is none yet.
	Identity, Position []byte
}

// AppendUnfinished is like [Batch.Append] for a payload that may be incomplete, such as a last line
// without a newline. If the payload is complete, it becomes an ordinary row. Otherwise the host
// neither reports an error nor advances the position, so no further row of the source, or of this
// partition, may follow. The batch is full after the call.
func (b *Batch) AppendUnfinished(payload, position []byte) {
	b.Append(payload, position)
	b.note().Unfinished = true
	b.rowLimit = b.Rows()
}

// Announce declares a partition to the host. Call it before the partition's first row, and again
// when its name or identity changes. identity is not copied, and must not be modified until the
// batch is sent.
func (b *Batch) Announce(number uint32, name string, identity []byte) {
	n := b.note()
	if slices.Contains(n.Retired, number) { // the host applies the retirements of a notice last
		n = b.newNote()
	}
	n.Partitions = append(n.Partitions, &pluginv1.Partition{Number: number, Name: []byte(name), Identity: identity})
}

// SetIdentity replaces SourceOpened.Identity of a source that sets StoresPositions and has no partitions.
// The host stores that of instance 0 in the background, so a later Open may get an earlier value.
// identity has 1 to [MaxPartitionBytes] bytes, and must not be modified until the batch is sent.
func (b *Batch) SetIdentity(identity []byte) { b.note().Identity = identity }

// Retire makes the host forget a partition and its lag. If the host stores its position, all its rows
// must have been acknowledged: see [Acknowledger].
func (b *Batch) Retire(number uint32) {
	n := b.note()
	n.Retired = append(n.Retired, number)
	b.status.retire(number)
}

// Unread reports to users why the named input is skipped while the source continues with the
// others. An empty reason clears the report. Until then, a table that reads the source may be marked
// as incomplete.
func (b *Batch) Unread(name, reason string) {
	n := b.note()
	if n.Unread == nil {
		n.Unread = make(map[string]string)
	}
	name = strings.ToValidUTF8(name, "\uFFFD")
	n.Unread[name] = strings.ToValidUTF8(reason, "\uFFFD")
	n.Harmless = slices.DeleteFunc(n.Harmless, func(other string) bool { return other == name })
}

// UnreadHarmless is like [Batch.Unread] if no complete record is left out, as with a path that matches
// nothing yet. It marks no table as incomplete.
func (b *Batch) UnreadHarmless(name, reason string) {
	b.Unread(name, reason)
	n := b.notices[len(b.notices)-1]
	n.Harmless = append(n.Harmless, strings.ToValidUTF8(name, "\uFFFD"))
}

// Gap reports input that the source should have read and can no longer read, such as records that
// the server's retention removed. reason says what is missing and why, and must not contain a
// payload. records is the number of missing records, or 0 if it is unknown. Report each gap once:
// the host logs it, shows it in DESCRIBE INGESTOR and counts it in a metric.
func (b *Batch) Gap(reason string, records int64) {
	n := b.note()
	n.Gaps = append(n.Gaps, &pluginv1.Gap{
		Reason:  strings.ToValidUTF8(reason, "\uFFFD"),
		Records: uint64(max(records, 0)),
	})
}

// WithGap marks an error of Open as one that has lost input. The host reports reason as for
// [Batch.Gap], once for consecutive attempts that give the same reason.
func WithGap(err error, reason string) error {
	return gapError{err, strings.ToValidUTF8(reason, "\uFFFD")}
}

type gapError struct {
	error
	reason string
}

func (e gapError) Unwrap() error { return e.error }

// Incomplete reports that a finite source skipped input that it should have read, such as a file
// that it has no permission to open. Name that input with [Batch.Unread]. "nervixd run" reads the
// rest and exits with status 1.
func (b *Batch) Incomplete() { b.note().Incomplete = true }

// noticeEntries is the maximum number of entries in a notice. It keeps a notice well below the
// frame limit.
const noticeEntries = 1024

// note returns the notice to which the next entry is added.
func (b *Batch) note() *pluginv1.Notice {
	if len(b.notices) > 0 {
		n := b.notices[len(b.notices)-1]
		if len(n.Partitions)+len(n.Retired)+len(n.Unread)+len(n.Lag)+len(n.Gaps) < noticeEntries {
			return n
		}
	}
	return b.newNote()
}

func (b *Batch) newNote() *pluginv1.Notice {
	b.notices = append(b.notices, &pluginv1.Notice{})
	return b.notices[len(b.notices)-1]
}

// sendNotices sends the notices that are not empty, if the host supports notices.
func (c *sourceChannel) sendNotices(notices ...*pluginv1.Notice) error {
	for _, n := range notices {
		if !c.notices || proto.Size(n) == 0 {
			continue
		}
		n.Skipped = c.batch.skipped
		body, err := proto.Marshal(n)
		if err == nil {
			err = c.conn.Write(wire.Header{Kind: wire.KindNotice, Channel: c.id}, body)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func partitionsFromHost(sent []*pluginv1.Partition) (all []Partition) {
	for _, p := range sent {
		all = append(all, Partition{p.GetNumber(), string(p.GetName()), p.GetIdentity(), p.GetPosition()})
	}
	return all
}

func partitionsToHost(all []Partition) (sent []*pluginv1.Partition) {
	for _, p := range all {
		sent = append(sent, &pluginv1.Partition{Number: p.Number, Name: []byte(p.Name), Identity: p.Identity, Position: p.Position})
	}
	return sent
}
