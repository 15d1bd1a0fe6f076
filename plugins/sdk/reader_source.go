// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// maxSpareChunks bounds the acknowledged chunks that are kept for reuse.
const maxSpareChunks = 16

// backlogCheckpointRows spaces the checkpoints of a deterministic Reader while its batches are full. The host
// processes a batch without a checkpoint faster, and a crash only makes the Reader repeat more rows.
const backlogCheckpointRows = 128 << 10

// readerSource implements Source for a Reader. The Reader runs on its own goroutine, because each
// acknowledgement interrupts Source.Read, and would break the driver's query.
//
// Rows and snapshot bounds are numbered from 0. A batch ends with the last checkpoint among its entries.
// The host can therefore store a position beyond the checkpoint, such as 130 rows with a cursor after 100.
// After a crash, the Reader starts at that cursor. If its replay is deterministic, its first 30 rows are
// skipped. Otherwise they are delivered again, numbered from 130.
//
// A capture also declares its numbers, so that each table can restore the order of its changes. It must never
// reuse one. It therefore continues after the furthest row that any table has seen, such as 150, and its first
// row cancels those from 130 on.
type readerSource struct {
	reader  Reader
	replay  Replay
	request SourceRequest
	queue   *chunkQueue
	// capture is nil unless the Reader writes to tables. tableStates is then the last tablesEntry.
	capture     *captureReports
	tableStates []byte
	// start runs the Reader unless that was done, and cancel stops it.
	start   func()
	cancel  context.CancelFunc
	running sync.WaitGroup

	// chunks has the entries that are not acknowledged, oldest first. unsent is the rest of the last one.
	chunks, spares []*chunk
	unsent         chunk
	// next is the number of the next entry. Those below acknowledged are durable.
	next, acknowledged   uint64
	inSnapshot, caughtUp bool
	// checkpointedAt is checkpoint.rows of the last one that this source has sent.
	checkpointedAt uint64
	// dueCheckpoint is the position of a checkpoint for which the last batch had no room, or empty.
	dueCheckpoint []byte
	// lastPosition is the position that was sent last, until it is acknowledged.
	lastPosition []byte
}

// Open implements Source.
func (s *readerSource) Open(ctx context.Context, r SourceRequest) (SourceOpened, error) {
	last, rows, err := storedPlace(r)
	if err != nil {
		return SourceOpened{}, err
	}
	if s.replay != ReplayDeterministic {
		last.rows = rows
	}
	var tables []descriptor.CapturedTable
	if s.capture != nil {
		tables, err = capturedTables(r)
		if err != nil {
			return SourceOpened{}, err
		}
		s.capture.open(tables)
	}
	s.request, s.queue = r, newChunkQueue()
	s.next, s.acknowledged, s.inSnapshot = last.rows, rows, last.inSnapshot

	// The reader continues from the last checkpoint. Its goroutine runs only once s.start is called.
	out := &Output{
		queue: s.queue, request: &s.request, cursor: bytes.Clone(last.cursor),
		inSnapshot: last.inSnapshot, checkpointInSnapshot: last.inSnapshot,
	}
	if s.capture != nil {
		s.next = max(rows, furthestRows(r))
		out.follow(tables, last.tables)
	}
	out.ctx, s.cancel = context.WithCancel(context.Background())
	s.start = sync.OnceFunc(func() {
		s.running.Go(func() {
			if s.capture != nil {
				out.addResume(rows)
				out.flush()
			}
			s.queue.end(recovery{log: r.Environment.Log}.run(func() error { return out.readAll(s.reader) }))
		})
	})

	// Report where both partitions resume. One without a position starts at its beginning.
	partitions := []Partition{{Number: rowPartition, Name: "rows"}, {Number: checkpointPartition}}
	if rows > 0 {
		partitions[0].Position = appendRowPosition(nil, rows)
	}
	if rows > 0 || len(last.cursor)+len(last.tables) > 0 {
		partitions[1].Position = last.appendPosition(nil, rows)
	}
	return SourceOpened{Partitioned: true, Partitions: partitions}, s.reader.Open(ctx, r)
}

// Read implements Source.
func (s *readerSource) Read(ctx context.Context, b *Batch) error {
	s.start()
	s.releaseChunks()
	if s.inSnapshot {
		b.Loading(0, true)
	}
	var err error
	if len(s.dueCheckpoint) == 0 {
		err = s.fill(ctx, b)
	}
	if s.capture != nil {
		s.capture.finish(b, s.acknowledged)
	}
	if len(s.dueCheckpoint) > 0 {
		if b.Rows() == b.rowLimit {
			return nil // the queue repeats its error
		}
		b.Progress(s.dueCheckpoint)
		s.lastPosition, s.dueCheckpoint = s.dueCheckpoint, s.lastPosition[:0]
	}
	if s.caughtUp {
		b.CaughtUp(rowPartition)
		b.CaughtUp(0) // there are no further partitions
	}
	return err
}

// fill adds entries to b, and sets dueCheckpoint if one of them is a checkpoint. It waits for the first.
func (s *readerSource) fill(ctx context.Context, b *Batch) (err error) {
	var last checkpoint
	hasCheckpoint := false
	for taken := 0; ; taken++ {
		if len(s.unsent.entries) == 0 {
			var found bool
			found, err = s.nextChunk(ctx, taken == 0)
			if !found {
				break
			}
		}
		e := s.unsent.entries[0]
		// Once a snapshot has begun, no crash may repeat the end of an earlier one. So its beginning waits
		// until all earlier rows and checkpoints are durable.
		if (e.kind == beginEntry || e.kind == barrierEntry) && (hasCheckpoint || len(s.lastPosition) > 0) {
			if taken == 0 {
				<-ctx.Done() // an acknowledgement ends it
			}
			break
		}
		// Notices precede the rows of their batch, and an earlier snapshot must not seem to repair a gap.
		if e.kind == unreadEntry && b.Rows() > 0 {
			break
		}
		// The last row of the batch is left for a checkpoint.
		if e.kind.numbered() && b.Rows() > 0 && (b.Rows() >= b.rowLimit-1 || b.Full()) {
			if s.replay == ReplayDeterministic && s.next-s.checkpointedAt < backlogCheckpointRows {
				hasCheckpoint = false
			}
			break
		}
		data := s.unsent.data[:e.size]
		s.unsent.entries, s.unsent.data = s.unsent.entries[1:], s.unsent.data[e.size:]
		switch e.kind {
		case checkpointEntry:
			last, hasCheckpoint = checkpoint{data, s.next, s.inSnapshot, s.tableStates}, true
		case caughtUpEntry:
			s.caughtUp = true
		case tablesEntry:
			s.tableStates = bytes.Clone(data)
		case progressEntry, unreadEntry, catalogEntry, logPositionEntry:
			s.capture.apply(b, e.kind, data, s.next)
		case barrierEntry:
		default:
			s.addNext(b, e.kind, data)
		}
	}
	if hasCheckpoint {
		s.checkpointedAt = last.rows
		s.dueCheckpoint = last.appendPosition(s.dueCheckpoint, max(s.next, s.acknowledged))
	}
	return err
}

// nextChunk sets unsent to the waiting entries. It returns false if there are none, and then an error if the
// Reader has ended.
func (s *readerSource) nextChunk(ctx context.Context, wait bool) (bool, error) {
	if len(s.spares) == 0 {
		s.spares = append(s.spares, new(chunk))
	}
	c := s.spares[len(s.spares)-1]
	for {
		found, err := s.queue.take(c)
		if found {
			c.first = s.next
			s.chunks, s.spares, s.unsent = append(s.chunks, c), s.spares[:len(s.spares)-1], *c
		}
		if found || err != nil || !wait {
			return found, err
		}
		select {
		case <-s.queue.filled:
		case <-ctx.Done():
			return false, nil
		}
	}
}

// addNext numbers an entry, and adds it to b unless it is durable already.
func (s *readerSource) addNext(b *Batch, kind entryKind, data []byte) {
	if kind == beginEntry || kind == endEntry {
		s.inSnapshot = kind == beginEntry
		b.Loading(0, s.inSnapshot)
	}
	if s.next >= s.acknowledged {
		s.lastPosition = appendRowPosition(s.lastPosition[:0], s.next+1)
		s.add(b, kind, data, s.lastPosition)
	}
	s.next++
	s.caughtUp = false
}

// add adds the row of a numbered entry to b.
func (s *readerSource) add(b *Batch, kind entryKind, data, position []byte) {
	switch {
	case kind == rowEntry:
		b.Append(data, position)
	case kind == invalidEntry:
		b.AppendError(position, string(data))
	case !s.request.Changes:
		b.Progress(position)
	case kind == beginEntry:
		b.Append([]byte(descriptor.BeginSnapshot), position)
	default:
		b.Append([]byte(descriptor.EndSnapshot), position)
	}
	b.SetInt64(0, int64(rowsThrough(position)-1))
}

// Reject implements Source.
func (s *readerSource) Reject(_ context.Context, position []byte, b *Batch) error {
	if len(position) != rowPositionBytes {
		return errors.New("the rejected position is not that of a row")
	}
	wanted := rowsThrough(position) - 1
	// A table restores the order of changes by their numbers. Without those, this one could undo a later one.
	if s.request.Ordered && s.replay != ReplayDeterministic && s.capture == nil && wanted+1 < s.next {
		return errors.New("a change has failed, so the source is read again from its last checkpoint")
	}
	for _, c := range slices.Backward(s.chunks) {
		if c.first > wanted {
			continue
		}
		number, data := c.first, c.data
		for _, e := range c.entries {
			if e.kind.numbered() && number == wanted {
				s.add(b, e.kind, data[:e.size], position)
				return nil
			}
			if e.kind.numbered() {
				number++
			}
			data = data[e.size:]
		}
		break
	}
	return errors.New("the rejected row is no longer in memory")
}

// Acknowledge implements Acknowledger.
func (s *readerSource) Acknowledge(_ context.Context, position []byte) error {
	if len(position) < rowPositionBytes {
		return errors.New("the acknowledged position is not that of a row or checkpoint")
	}
	s.acknowledged = max(s.acknowledged, rowsThrough(position))
	if bytes.Equal(position, s.lastPosition) {
		s.lastPosition = s.lastPosition[:0]
	}
	return nil
}

// releaseChunks forgets the chunks whose rows are all acknowledged, except the last one.
func (s *readerSource) releaseChunks() {
	for len(s.chunks) > 1 && s.chunks[1].first <= s.acknowledged {
		c := s.chunks[0]
		if len(s.spares) < maxSpareChunks {
			c.reset()
			s.spares = append(s.spares, c)
		}
		s.chunks[0], s.chunks = nil, s.chunks[1:]
	}
}

// Close implements Source.
func (s *readerSource) Close() error {
	if s.cancel != nil {
		s.cancel()
	}
	s.running.Wait()
	return s.reader.Close()
}
