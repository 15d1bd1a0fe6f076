// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/require"
)

type readFunc func(cursor []byte, out *Output) error

func (readFunc) Open(context.Context, SourceRequest) error { return nil }
func (readFunc) Close() error                              { return nil }

func (f readFunc) Read(_ context.Context, cursor []byte, out *Output) error { return f(cursor, out) }

// script returns a finite reader of some words: "." is a checkpoint, "<" and ">" are the bounds of a
// snapshot, and any other is a row.
func script(text string) readFunc {
	return func(cursor []byte, out *Output) error {
		words := strings.Fields(text)
		from, _ := strconv.Atoi(string(cursor))
		for i := from; i < len(words); i++ {
			switch words[i] {
			case ".":
				_ = out.Checkpoint([]byte(strconv.Itoa(i + 1)))
			case "<":
				out.BeginSnapshot()
			case ">":
				out.EndSnapshot()
			default:
				out.Upsert([]byte(words[i]))
			}
		}
		return io.EOF
	}
}

// readerHost plays the host of a readerSource, in a synctest bubble.
type readerHost struct {
	t      *testing.T
	source *readerSource
	batch  *Batch
	// stored is what Open has returned, and sent has all rows since.
	stored []Partition
	sent   []sentRow
}

type sentRow struct {
	word     string // as in a script; empty for a checkpoint, and "!" for an invalid row
	position []byte
	offset   int64
}

func openReader(t *testing.T, reader Reader, replay Replay, r SourceRequest) *readerHost {
	return openConnector(t, Connector{}.WithReader(replay, func() Reader { return reader }), r)
}

func openConnector(t *testing.T, c Connector, r SourceRequest) *readerHost {
	h := &readerHost{t: t, source: c.Source().(*readerSource)}
	h.batch = newBatch(c.Descriptor.Source.Metadata, func(string) bool { return false }, 1<<20, 1000)
	h.batch.status = newStatus(true)
	r.Environment = Environment{MaxPayload: 100, Log: slog.New(slog.DiscardHandler)}
	opened, err := h.source.Open(t.Context(), r)
	require.NoError(t, err)
	t.Cleanup(func() { _ = h.source.Close() })
	h.stored = opened.Partitions
	return h
}

func (h *readerHost) rows() (rows []sentRow) {
	b := h.batch
	names := strings.NewReplacer(descriptor.BeginSnapshot, "<", descriptor.EndSnapshot, ">")
	for i := range b.Rows() {
		word := names.Replace(string(b.payload.values[b.payload.offsets[i]:b.payload.offsets[i+1]]))
		if b.bad && b.errors[i] != "" {
			word = "!"
		}
		position := b.position.values[b.position.offsets[i]:b.position.offsets[i+1]]
		rows = append(rows, sentRow{word, bytes.Clone(position), b.meta[0].number[i]})
	}
	return rows
}

// read reads one batch, or gives up after a second.
func (h *readerHost) read(credit int) error {
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Second)
	defer cancel()
	h.source.start()
	synctest.Wait()
	h.batch.reset()
	h.batch.rowLimit = credit
	err := h.source.Read(ctx, h.batch)
	if h.batch.Rows() > credit {
		h.t.Fatalf("%d rows with credit for %d", h.batch.Rows(), credit)
	}
	h.sent = append(h.sent, h.rows()...)
	return err
}

func (h *readerHost) acknowledge() {
	if len(h.sent) > 0 {
		require.NoError(h.t, h.source.Acknowledge(h.t.Context(), h.sent[len(h.sent)-1].position))
	}
}

// readAll acknowledges each batch, and returns the error that ends the source.
func (h *readerHost) readAll(credit int) (err error) {
	for err == nil {
		err = h.read(credit)
		h.acknowledge()
	}
	return err
}

// storedAfter returns the partitions that the host has if the first rows are durable.
func (h *readerHost) storedAfter(rows int) []Partition {
	stored := slices.Clone(h.stored)
	for _, row := range h.sent[:rows] {
		stored[binary.LittleEndian.Uint32(row.position[len(row.position)-4:])-1].Position = row.position
	}
	return stored
}

func wordsOf(rows []sentRow) (text string) {
	for _, row := range rows {
		text += row.word
	}
	return text
}

func TestReaderResumesAfterAnyRow(t *testing.T) {
	const input, want = "a b . c . < d . e > . . f g h . < > .", "abc<de>fgh<>"
	for _, credit := range []int{1, 2, 3, 100} {
		synctest.Test(t, func(t *testing.T) {
			first := openReader(t, script(input), ReplayDeterministic, SourceRequest{Changes: true})
			require.Equal(t, first.readAll(credit), io.EOF)
			for durable := range len(first.sent) + 1 {
				r := SourceRequest{Changes: true, Partitions: first.storedAfter(durable)}
				next := openReader(t, script(input), ReplayDeterministic, r)
				require.Equal(t, next.readAll(credit), io.EOF)
				all := slices.Concat(first.sent[:durable], next.sent)
				require.Equal(t, wordsOf(all), want)
				for i, row := range slices.DeleteFunc(all, func(r sentRow) bool { return r.word == "" }) {
					require.Equal(t, row.offset, int64(i))
				}
			}
		})
	}
}

func TestVaryingReplaySkipsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := openReader(t, script("a . b c ."), ReplayVaries, SourceRequest{})
		require.Equal(t, first.readAll(1), io.EOF)
		next := openReader(t, script("a . x y ."), ReplayVaries, SourceRequest{Partitions: first.storedAfter(3)})
		require.Equal(t, next.readAll(1), io.EOF)
		require.Equal(t, wordsOf(first.sent[:3])+wordsOf(next.sent), "abxy")
	})
}

func TestSnapshotBeginsWhenEarlierCheckpointsAreDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openReader(t, script("< a . > . < b > ."), ReplayVaries, SourceRequest{Changes: true})
		for range 3 {
			require.NoError(t, h.read(100))
		}
		require.Equal(t, wordsOf(h.sent), "<a>")
		h.acknowledge()
		require.Equal(t, h.readAll(100), io.EOF)
		require.Equal(t, wordsOf(h.sent), "<a><b>")
	})
}

// The Reader and its channel run at the same time here, and acknowledged chunks are reused.
func TestReaderPassesRowsOfAnySize(t *testing.T) {
	const rows = 40_000
	row := func(i int) []byte {
		size := i % 50
		if i%4001 == 0 {
			size = chunkBytes - 5 + i/4001
		}
		return bytes.Repeat([]byte{'a' + byte(i%26)}, size+1)
	}
	h := openReader(t, readFunc(func(_ []byte, out *Output) error {
		out.request.Environment.MaxPayload = 2 * chunkBytes
		for i := range rows {
			out.Insert(row(i))
			if i%3 == 0 || i == rows-1 {
				_ = out.Checkpoint([]byte(strconv.Itoa(i + 1)))
			}
		}
		return io.EOF
	}), ReplayVaries, SourceRequest{})
	next, cursor := 0, ""
	for err := error(nil); err != io.EOF; h.acknowledge() {
		h.batch.reset()
		err = h.source.Read(t.Context(), h.batch)
		h.sent = h.rows()
		for _, sent := range h.sent {
			if len(sent.position) > rowPositionBytes {
				c, _ := parseCheckpoint(sent.position)
				cursor = string(c.cursor)
				require.Equal(t, cursor, strconv.Itoa(int(c.rows)))
				continue
			}
			if sent.word != string(row(next)) || sent.offset != int64(next) || rowsThrough(sent.position) != uint64(next+1) {
				t.Fatalf("row %d has %d bytes, offset %d and position %x", next, len(sent.word), sent.offset, sent.position)
			}
			next++
		}
	}
	require.Equal(t, next, rows)
	require.Equal(t, cursor, strconv.Itoa(rows))
}

func TestCheckpointAfterALargeBatchFollowsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openReader(t, readFunc(func(cursor []byte, out *Output) error {
			if len(cursor) > 0 {
				<-out.ctx.Done()
				return nil
			}
			for range largeBatchRows {
				out.Insert([]byte("row"))
			}
			return out.Checkpoint([]byte("end"))
		}), ReplayDeterministic, SourceRequest{})
		require.NoError(t, h.read(1000))
		require.Equal(t, len(h.sent), largeBatchRows)
		require.NoError(t, h.read(1000))
		last, _ := parseCheckpoint(h.sent[largeBatchRows].position)
		require.Equal(t, string(last.cursor), "end")
		require.Equal(t, last.rows, uint64(largeBatchRows))
	})
}

func TestStalledReaderIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		h := openReader(t, readFunc(func(cursor []byte, out *Output) error {
			select {
			case <-release:
			case <-out.ctx.Done():
			}
			return out.Checkpoint(cursor)
		}), ReplayVaries, SourceRequest{})
		after := func(d time.Duration) string {
			for end := time.Now().Add(d); time.Now().Before(end); {
				require.NoError(t, h.read(10))
			}
			return h.batch.status.transient
		}
		require.Equal(t, after(stallTimeout-5*time.Second), "")
		require.Equal(t, after(10*time.Second), stallReason)
		release <- struct{}{}
		require.Equal(t, after(5*time.Second), "")
		close(release)
		require.Equal(t, after(2*stallTimeout), "")
	})
}

func TestReaderThatRepeatsItsCheckpointIsNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openReader(t, readFunc(func(cursor []byte, out *Output) error {
			for out.Checkpoint(cursor) == nil {
				time.Sleep(stallTimeout / 2)
			}
			return nil
		}), ReplayVaries, SourceRequest{})
		for end := time.Now().Add(2 * stallTimeout); time.Now().Before(end); {
			require.NoError(t, h.read(10))
			require.Equal(t, h.batch.status.transient, "")
		}
	})
}

func TestBusyReaderStillSendsCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const credit = 1000
		h := openReader(t, readFunc(func(_ []byte, out *Output) error {
			for range 100 {
				out.Insert([]byte("row"))
			}
			return out.Checkpoint(nil)
		}), ReplayDeterministic, SourceRequest{})
		for h.source.checkpointedAt == 0 {
			if h.source.next > backlogCheckpointRows+credit {
				t.Fatalf("%d rows have no checkpoint", h.source.next)
			}
			h.sent = nil
			require.NoError(t, h.read(credit))
			h.acknowledge()
		}
	})
}

func TestReaderRedeliversFromMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows = 3 * chunkEntries
		h := openReader(t, readFunc(func(_ []byte, out *Output) error {
			for i := range rows {
				out.Insert([]byte(strconv.Itoa(i)))
			}
			_ = out.Checkpoint([]byte("end"))
			return io.EOF
		}), ReplayVaries, SourceRequest{})
		for h.read(1000) == nil {
		}
		reject := func(row int) error {
			h.batch.reset()
			return h.source.Reject(t.Context(), h.sent[row].position, h.batch)
		}
		// The first chunk stays while its last row is unacknowledged.
		last := int(h.source.chunks[1].first) - 1
		require.NoError(t, h.source.Acknowledge(t.Context(), h.sent[last-1].position))
		require.Equal(t, h.read(1000), io.EOF)
		require.NoError(t, reject(last))

		require.NoError(t, h.source.Acknowledge(t.Context(), h.sent[chunkEntries].position))
		require.Equal(t, h.read(1000), io.EOF)
		for _, row := range []int{chunkEntries + 1, 2 * chunkEntries, rows - 1} {
			require.NoError(t, reject(row))
			require.Equal(t, wordsOf(h.rows()), strconv.Itoa(row))
		}
		if reject(0) == nil {
			t.Error("an acknowledged chunk is still in memory")
		}
		h.source.request.Ordered = true
		if reject(rows-2) == nil {
			t.Error("a change without a number was redelivered after a later one")
		}
	})
}

func TestIdleReaderBacksOffAndCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads := 0
		h := openReader(t, readFunc(func(cursor []byte, out *Output) error {
			reads++
			return out.Checkpoint(cursor)
		}), ReplayVaries, SourceRequest{})
		require.NoError(t, h.read(10))
		time.Sleep(time.Second)
		require.NoError(t, h.source.Close())
		if _, caughtUp := h.batch.status.caughtUp[rowPartition]; !caughtUp || len(h.sent) > 0 || reads < 30 || reads > 50 {
			t.Errorf("%d reads in a second, %d rows, caught up: %v", reads, len(h.sent), caughtUp)
		}
	})
}

func TestMisuseFailsTheReader(t *testing.T) {
	for want, reader := range map[string]readFunc{
		"without a checkpoint":  script("a"),
		"had not begun":         script("> ."),
		"before the checkpoint": script("< . > < > ."),
		"panic: told to":        func([]byte, *Output) error { panic("told to") },
		"the limit is 65536":    func(_ []byte, out *Output) error { return out.Checkpoint(make([]byte, MaxCursorBytes+1)) },
		"not a JSON object": func(_ []byte, out *Output) error {
			out.Delete([]byte("7"))
			return out.Checkpoint(nil)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := openReader(t, reader, ReplayVaries, SourceRequest{Changes: true}).readAll(10)
			if !strings.Contains(err.Error(), want) {
				t.Errorf("got %q, want %q", err, want)
			}
		})
	}
}

func TestTableThatCannotDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader := readFunc(func(_ []byte, out *Output) error {
			out.BeginSnapshot()
			out.Upsert([]byte("a"))
			out.Upsert([]byte(descriptor.EndSnapshot))
			out.Upsert(make([]byte, 101))
			out.EndSnapshot()
			out.Delete([]byte(`{"id":1}`))
			_ = out.Checkpoint([]byte("end"))
			return io.EOF
		})
		keyless := openReader(t, reader, ReplayVaries, SourceRequest{})
		require.Equal(t, keyless.readAll(10), io.EOF)
		require.Equal(t, wordsOf(keyless.sent), "a!!!")
		keyed := openReader(t, reader, ReplayVaries, SourceRequest{Ordered: true})
		if err := keyed.readAll(10); errors.Is(err, io.EOF) || len(keyed.sent) > 0 {
			t.Errorf("%d rows, and then %v", len(keyed.sent), err)
		}
	})
}

func TestReaderRefusesThePositionOfASource(t *testing.T) {
	_, _, err := storedPlace(SourceRequest{Position: make([]byte, 8)})
	require.Equal(t, err, errForeignPosition)
}
