// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// backlogCheckpointRows spaces the checkpoints of a deterministic Reader while its batches are full. The host
// processes a batch without a checkpoint faster, and a crash only makes the Reader repeat more rows.
const backlogCheckpointRows = 128 << 10

// largeBatchRows is the size from which a batch that is not full suggests that the Reader is still busy.
const largeBatchRows = 256

// A Reader counts as stalled once it has given no sign of life for stallTimeout. While it has no rows, its
// channel looks for one every stallCheckInterval.
const (
	stallTimeout       = time.Minute
	stallCheckInterval = 5 * time.Second
	stallReason        = "the connector's reader has not returned or written a checkpoint for over a minute"
)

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
	// capture is nil unless the Reader writes to tables. tableStates is then the last tablesEntry.
	capture     *captureReports
	tableStates []byte
	// describe is Connector.Describe of a capture, or nil.
	describe func(context.Context, DescribeRequest) (descriptor.Catalog, error)
	// start runs the Reader unless that was done, and cancel stops it.
	start   func()
	cancel  context.CancelFunc
	running sync.WaitGroup

	// chunks has the entries that are not acknowledged, oldest first. queue is in the last one.
	chunks []*chunk
	queue  chunkReader
	// next is the number of the next entry. Those below acknowledged are durable.
	next, acknowledged   uint64
	inSnapshot, caughtUp bool
	// checkpointedAt is checkpoint.rows of the last one that this source has sent.
	checkpointedAt uint64
	// postponed is the checkpoint after a large batch, or nil. It is sent with the next batch unless that is
	// large too.
	postponed *checkpoint
	// dueCheckpoint is the position of a checkpoint for which the last batch had no room, or empty.
	dueCheckpoint []byte
	// lastPosition is the position that was sent last, until it is acknowledged.
	lastPosition []byte
	// aliveAt is when entries were last found, or when chunkQueue.heartbeats was first seen at this value.
	aliveAt    time.Time
	heartbeats uint64
}

// Open implements Source.
func (s *readerSource) Open(ctx context.Context, r SourceRequest) (SourceOpened, error) {
	if r.Format.Name == "parquet" {
		return SourceOpened{}, Definitive(errors.New("an sdk.Reader cannot deliver PARQUET; implement sdk.Source"))
	}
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
	s.request = r
	s.next, s.acknowledged, s.inSnapshot = last.rows, rows, last.inSnapshot

	// The reader continues from the last checkpoint. Its goroutine runs only once s.start is called.
	queue, first := newChunkQueue(), newChunk(0)
	out := &Output{
		writer: chunkWriter{queue: queue, chunk: first}, request: &s.request, cursor: bytes.Clone(last.cursor),
		inSnapshot: last.inSnapshot, checkpointInSnapshot: last.inSnapshot,
	}
	out.ctx, s.cancel = context.WithCancel(context.Background())
	if s.capture != nil {
		s.next = max(rows, furthestRows(r))
		out.tables.missing.describe = s.describe
		out.follow(tables, last.tables)
	}
	first.first = s.next
	s.chunks, s.queue = []*chunk{first}, chunkReader{queue: queue, chunk: first, data: first.data}
	s.start = sync.OnceFunc(func() {
		s.running.Go(func() {
			if s.capture != nil {
				out.addResume(rows)
				out.flush()
			}
			queue.end(recovery{log: r.Environment.Log}.run(func() error { return out.readAll(s.reader) }))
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
	s.reportStall(b)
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

// reportStall shows a transient failure while the Reader is stalled. Under backpressure it has entries waiting.
func (s *readerSource) reportStall(b *Batch) {
	heartbeats := s.queue.queue.heartbeats.Load()
	if s.aliveAt.IsZero() || heartbeats != s.heartbeats || len(s.queue.unsent) > 0 {
		s.aliveAt, s.heartbeats = time.Now(), heartbeats
	}
	reason := ""
	if time.Since(s.aliveAt) >= stallTimeout {
		reason = stallReason
	}
	b.Transient(reason)
}

// fill adds entries to b, and sets dueCheckpoint if one of them is a checkpoint. It waits for the first
// for up to stallCheckInterval.
func (s *readerSource) fill(ctx context.Context, b *Batch) (err error) {
	var last checkpoint
	hasCheckpoint := s.postponed != nil
	if hasCheckpoint {
		last, s.postponed = *s.postponed, nil
	}
	for taken := 0; ; taken++ {
		if len(s.queue.unsent) == 0 {
			err = s.refill(ctx, taken == 0 && !hasCheckpoint)
		}
		if len(s.queue.unsent) == 0 {
			if hasCheckpoint && err == nil && b.Rows() >= largeBatchRows && s.mayOmitCheckpoint() {
				s.postponed = &checkpoint{bytes.Clone(last.cursor), last.rows, last.inSnapshot, last.tables}
				return nil
			}
			break
		}
		e := s.queue.unsent[0]
		// Once a snapshot has begun, no crash may repeat the end of an earlier one. So its beginning waits
		// until all earlier rows and checkpoints are durable.
		if (e.kind == beginEntry || e.kind == barrierEntry) && (hasCheckpoint || len(s.lastPosition) > 0) {
			if taken == 0 && !hasCheckpoint {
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
			if s.mayOmitCheckpoint() {
				hasCheckpoint = false
			}
			break
		}
		if e.kind == rowEntry && s.next >= s.acknowledged {
			if cursor, rows, found := s.addRows(b); found {
				last, hasCheckpoint = checkpoint{cursor, rows, s.inSnapshot, s.tableStates}, true
			}
			continue
		}
		data := s.queue.take()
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

// mayOmitCheckpoint reports whether a busy Reader can do without its latest checkpoint.
func (s *readerSource) mayOmitCheckpoint() bool {
	return s.replay == ReplayDeterministic && s.next-s.checkpointedAt < backlogCheckpointRows
}

// refill looks for further entries, and keeps their chunk for redeliveries. It returns an error if there are
// none and the Reader has ended.
func (s *readerSource) refill(ctx context.Context, wait bool) (err error) {
	if wait {
		ctx, cancel := context.WithTimeout(ctx, stallCheckInterval)
		defer cancel()
		err = s.queue.await(ctx)
	} else {
		err = s.queue.refill()
	}
	if len(s.queue.unsent) > 0 {
		s.aliveAt = time.Time{} // reportStall reads the clock, once for each batch
	}
	if c := s.queue.chunk; c != s.chunks[len(s.chunks)-1] {
		c.first = s.next
		s.chunks = append(s.chunks, c)
	}
	return err
}

// addRows is the fast path of fill for a run of rows that are not durable, and the checkpoints among them. It
// adds at least one row, and returns the cursor and checkpoint.rows of the last checkpoint, if it found one.
func (s *readerSource) addRows(b *Batch) (cursor []byte, checkpointRows uint64, found bool) {
	// Copy the payloads. Those between two checkpoints are adjacent, and are copied together.
	entries, data, values, offsets := s.queue.unsent, s.queue.data, b.payload.values, b.payload.offsets
	count, limit := 0, max(b.rowLimit-1-b.Rows(), 1)
	uncopied := 0 // the bytes at the start of data whose rows have their offsets
	for ; len(entries) > 0; entries = entries[1:] {
		e := entries[0]
		if e.kind == rowEntry && count < limit && (count == 0 || len(values)+uncopied < b.targetBytes) {
			uncopied += int(e.size)
			offsets = append(offsets, int32(len(values)+uncopied))
			count++
			continue
		}
		if e.kind != checkpointEntry {
			break
		}
		values = append(values, data[:uncopied]...)
		cursor, checkpointRows, found = data[uncopied:][:e.size], s.next+uint64(count), true
		data, uncopied = data[uncopied+int(e.size):], 0
	}
	b.payload.values, b.payload.offsets = append(values, data[:uncopied]...), offsets
	s.queue.unsent, s.queue.data = entries, data[uncopied:]

	// Write their positions and numbers, one column at a time.
	positions := b.position.reserve(count, rowPositionBytes)
	for rows := s.next + 1; len(positions) >= rowPositionBytes; rows++ {
		appendRowPosition(positions[:0:rowPositionBytes], rows)
		positions = positions[rowPositionBytes:]
	}
	b.extendRows(count)
	if b.Wants(0) {
		numbers := b.meta[0].number[b.Rows()-count:]
		for i := range numbers {
			numbers[i] = int64(s.next) + int64(i)
		}
	}
	s.next += uint64(count)
	s.lastPosition = appendRowPosition(s.lastPosition[:0], s.next)
	s.caughtUp = false
	return cursor, checkpointRows, found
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
		for _, e := range c.entries[:c.published.Load()] {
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
		s.chunks[0].release()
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
