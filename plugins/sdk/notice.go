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
	// MaxPartitions is how many partitions it may have at a time.
	MaxPartitions = 100_000
	// MaxPartitionBytes bounds name and identity of one partition together.
	MaxPartitionBytes = 1000
)

// Partition is one of several things that a source reads side by side, such as a file of a pattern. The host stores a position for each, and
// DESCRIBE INGESTOR lists them.
type Partition struct {
	// Number is 1 or more, and given once while the source is open. The position of each row ends with it, as a little-endian uint32.
	Number uint32
	// Name is for people; it need not be unique. A partition without one is not listed: a source can keep a note of its own in it.
	Name string
	// Identity is the connector's own. Position is that of the last settled row, empty before the first.
	Identity, Position []byte
}

// AppendUnfinished is Append for a payload whose writer may not have finished it, such as a last line without its end. If it is whole it is a row
// like any other. If not, the host neither reports an error nor moves the position, so no further row of the source, or of this partition, may
// follow. The batch is full afterwards.
func (b *Batch) AppendUnfinished(payload, position []byte) {
	b.Append(payload, position)
	b.note().Unfinished = true
	b.rowLimit = b.Rows()
}

// Announce tells of a partition before its first row, and again when its name or identity changes. It keeps identity until the batch is sent.
func (b *Batch) Announce(number uint32, name string, identity []byte) {
	n := b.note()
	if slices.Contains(n.Retired, number) { // the host applies the retirements of a notice last
		n = b.newNote()
	}
	n.Partitions = append(n.Partitions, &pluginv1.Partition{Number: number, Name: []byte(name), Identity: identity})
}

// Retire makes the host forget a partition and its lag. If the host stores its position, all its rows
// must have been acknowledged: see [Acknowledger].
func (b *Batch) Retire(number uint32) {
	n := b.note()
	n.Retired = append(n.Retired, number)
	b.status.retire(number)
}

// Unread tells users why something is left out while the source goes on with the rest. An empty reason takes that back.
func (b *Batch) Unread(name, reason string) {
	n := b.note()
	if n.Unread == nil {
		n.Unread = make(map[string]string)
	}
	n.Unread[strings.ToValidUTF8(name, "\uFFFD")] = strings.ToValidUTF8(reason, "\uFFFD")
}

// Incomplete says that a finite source leaves out something that it should have read, such as a file that it may not open; Unread says what.
// `nervixd run` reads the rest and exits 1.
func (b *Batch) Incomplete() { b.note().Incomplete = true }

// noticeEntries keeps one notice well below the limit of its frame.
const noticeEntries = 1024

// note gives the notice that takes the next entry.
func (b *Batch) note() *pluginv1.Notice {
	if len(b.notices) > 0 {
		if n := b.notices[len(b.notices)-1]; len(n.Partitions)+len(n.Retired)+len(n.Unread)+len(n.Lag) < noticeEntries {
			return n
		}
	}
	return b.newNote()
}

func (b *Batch) newNote() *pluginv1.Notice {
	b.notices = append(b.notices, &pluginv1.Notice{})
	return b.notices[len(b.notices)-1]
}

// sendNotices sends the notices that are not empty, if the host takes them.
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
