// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// copyData returns a replication message. Numbers are written big-endian, and strings as they are.
func copyData(fields ...any) []byte {
	m := []byte{'d', 0, 0, 0, 0}
	for _, f := range fields {
		if text, ok := f.(string); ok {
			m = append(m, text...)
		} else {
			m, _ = binary.Append(m, binary.BigEndian, f)
		}
	}
	binary.BigEndian.PutUint32(m[1:], uint32(len(m)-1))
	return m
}

func wal(fields ...any) []byte { return copyData(append([]any{"w", [3]uint64{}}, fields...)...) }

func positionAt(lsn, change, sequence uint64) position {
	return position{LSN: lsn, Change: change, Sequence: sequence}
}

func begin(lsn uint64) []byte     { return wal("B", lsn, uint64(0), uint32(7)) }
func commit(end uint64) []byte    { return wal("C\x00", uint64(0), end, uint64(0)) }
func keepalive(lsn uint64) []byte { return copyData("k", lsn, uint64(0), "\x00") }

func insert(text string) []byte {
	return wal("I", uint32(1), "N", uint16(1), "t", uint32(len(text)), text)
}

func relation(oid uint32) []byte {
	return wal("R", uint32(1), "s\x00t\x00d", uint16(1), "\x01a\x00", oid, uint32(0))
}

// readStream returns the chunks that a stream makes of messages, with a flush after each.
func readStream(from position, messages ...[]byte) (all []*capture.Chunk) {
	out := make(chan *capture.Chunk, 1)
	s := &stream{ctx: context.Background(), out: out, maxPayload: 100, last: from}
	s.in = bufio.NewReaderSize(bytes.NewReader(slices.Concat(messages...)), chunkBytes)
	for {
		s.progressDue.Store(true)
		if _, err := s.receive(); err != nil {
			return all
		}
		if _ = s.flush(); len(out) > 0 {
			all = append(all, <-out)
		}
	}
}

func TestStreamPositions(t *testing.T) {
	messages := [][]byte{
		keepalive(5), begin(10), relation(25), insert("a"), keepalive(99), insert(strings.Repeat("x", 100)),
		insert(strings.Repeat("x", 2*chunkBytes)), insert("b"), commit(20), keepalive(20),
		begin(20), insert("c"), commit(30), begin(30), commit(40), keepalive(50), begin(60), insert("incomplete"),
	}
	all := []string{
		"{5 0 0} ", "{10 1 1} a", "{10 2 2} too long", "{10 3 3} too long", "{20 0 4} b", "{30 0 5} c", "{40 0 5} ", "{50 0 5} ",
	}
	for from, want := range map[position][]string{{}: all, positionAt(10, 2, 2): all[3:], positionAt(20, 0, 4): all[5:]} {
		var got []string
		for _, c := range readStream(from, messages...) {
			for _, e := range c.Entries {
				var event struct{ Row struct{ A string } }
				text, note := c.Content(&e)
				_ = json.Unmarshal(text, &event)
				if bytes.HasSuffix(note, []byte("limit is 100")) {
					event.Row.A = "too long"
				}
				got = append(got, fmt.Sprint(e.Position, " ", event.Row.A))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("from %v: got %q, want %q", from, got, want)
		}
	}
}

func TestTransactionEnds(t *testing.T) {
	messages := slices.Concat(begin(10), relation(25), insert("a"), insert("b"), commit(20),
		begin(20), insert("c"), commit(30), keepalive(40))
	for replayUntil, want := range map[uint64][]bool{
		0: {true, false, false}, 21: {true, true, false}, 40: {true, true, true, false},
	} {
		s := &stream{maxPayload: 100, openedAt: 40, replayUntil: replayUntil, in: bufio.NewReader(bytes.NewReader(messages))}
		for err := error(nil); err == nil; {
			_, err = s.receive()
		}
		var continued []bool
		for _, e := range s.chunk.Entries {
			continued = append(continued, e.Continued)
		}
		if !slices.Equal(continued, want) {
			t.Errorf("replay until %d: got %v, want %v", replayUntil, continued, want)
		}
	}
}

func TestSkippedPublicationIsAGap(t *testing.T) {
	skipped, _ := (&pgproto3.NoticeResponse{Code: "55000", Routine: "LoadPublications"}).Encode(nil)
	other, _ := (&pgproto3.NoticeResponse{Code: "55000", Routine: "other"}).Encode(nil)
	var gaps []string
	for _, c := range readStream(position{}, other, keepalive(5), skipped, skipped, begin(6), commit(7), skipped) {
		if c.Gap != "" {
			gaps = append(gaps, c.Gap)
		}
	}
	if len(gaps) != 2 || !strings.Contains(gaps[0], "after 0/5") || !strings.Contains(gaps[1], "after 0/7") {
		t.Errorf("got %q", gaps)
	}
}

// The reply that lets a server shut down must not advance the slot past unacknowledged changes.
func TestRequestedReplyHasNoFlushPosition(t *testing.T) {
	s := &stream{in: bufio.NewReader(bytes.NewReader(slices.Concat(copyData("k", uint64(50), uint64(0), "\x01"), keepalive(60))))}
	for _, want := range []string{"10/10 50/0 ", "10/10 "} {
		if _, err := s.receive(); err != nil {
			t.Fatal(err)
		}
		var got string
		for m := range slices.Chunk(s.status(10, false), 39) {
			got += fmt.Sprintf("%d/%d ", binary.BigEndian.Uint64(m[6:]), binary.BigEndian.Uint64(m[14:]))
		}
		if got != want {
			t.Errorf("received/flushed: got %q, want %q", got, want)
		}
	}
}

func TestResume(t *testing.T) {
	s, fresh := slot{history: "h ", confirmed: 10, end: 50}, position{LSN: 10}
	for _, c := range []struct {
		name, identity string
		stored, want   position
		gap            bool
	}{
		{"ahead of the slot", "h 0/1", positionAt(20, 3, 9), positionAt(20, 3, 9), false},
		{"inside the slot's next transaction", "h 0/1", positionAt(10, 3, 9), positionAt(10, 3, 9), false},
		{"another timeline", "other 0/1", positionAt(20, 3, 9), fresh, false},
		{"the server was restored", "h 0/1", positionAt(60, 0, 9), fresh, true},
		{"the slot was advanced", "h 0/1", positionAt(9, 0, 9), fresh, true},
	} {
		identity, stored := []byte(c.identity), c.stored.Append(nil)
		at, opened, gap := s.resume(sdk.SourceRequest{
			Identity: identity, Position: stored, Verify: []sdk.Partition{{Identity: identity, Position: stored}},
		})
		restarted := c.want == fresh
		if at != c.want || opened.Restarted != restarted || (len(opened.Changed) > 0) != restarted || (gap != "") != c.gap {
			t.Errorf("%s: got %v, %+v, %q", c.name, at, opened, gap)
		}
	}
}

func TestResumeAfterPromotion(t *testing.T) {
	s := slot{history: "new ", confirmed: 10, end: 50, ancestors: map[string]uint64{"old ": 30}}
	for stored, want := range map[position]position{
		positionAt(20, 3, 9): positionAt(20, 3, 9), positionAt(30, 0, 9): positionAt(30, 0, 9), positionAt(30, 1, 9): {LSN: 30}, positionAt(40, 0, 9): {LSN: 30}, positionAt(5, 0, 9): {LSN: 10},
	} {
		p := sdk.Partition{Identity: []byte("old 0/1"), Position: stored.Append(nil)}
		at, opened, gap := s.resume(sdk.SourceRequest{Identity: p.Identity, Position: p.Position, Verify: []sdk.Partition{p}})
		kept := want == stored
		if at != want || opened.Restarted == kept || (len(opened.Changed) == 0) != kept || (gap != "") != (stored.LSN < 10) ||
			!bytes.HasPrefix(opened.Identity, []byte("new ")) {
			t.Errorf("from %v: got %v, %+v, %q", stored, at, opened, gap)
		}
	}
}

func TestSlotBeyondThePromotionIsAGap(t *testing.T) {
	s := slot{history: "new ", confirmed: 35, end: 50, ancestors: map[string]uint64{"old ": 30}}
	stored := position{LSN: 40}.Append(nil)
	at, _, gap := s.resume(sdk.SourceRequest{Identity: []byte("old 0/1"), Position: stored})
	if at.LSN != 35 || !strings.Contains(gap, "from 0/1E to 0/23") {
		t.Errorf("got %v, %q", at, gap)
	}
}

func TestSilenceRaisesTheNextLimit(t *testing.T) {
	s := &source{stalls: new(sync.Map)}
	s.conn, _ = net.Pipe()
	in := new(stream)
	in.silence.Store(silentTicks + 1)
	if err := s.sendStatus(t.Context(), in, "a", nil); err == nil || s.silenceLimit("a") != 2*silentTicks {
		t.Errorf("got %v, and a limit of %d", err, s.silenceLimit("a"))
	}
}

func TestSilenceLimitDoublesAtTheSamePlace(t *testing.T) {
	s := &source{stalls: new(sync.Map)}
	s.confirmed.Store(10)
	for _, want := range []int32{1, 2, 4, 8, 16, 32, 64, 128, 128} {
		limit := s.silenceLimit("a")
		if limit != want*silentTicks || s.silenceLimit("b") != silentTicks {
			t.Fatalf("got %d, want %d", limit, want*silentTicks)
		}
		s.stalls.Store("a", stall{10, limit})
	}
	s.confirmed.Store(11)
	if limit := s.silenceLimit("a"); limit != silentTicks {
		t.Errorf("after progress: got %d", limit)
	}
}

func FuzzStream(f *testing.F) {
	for _, oid := range []uint32{16, 17, 1184, 1009, 1001} {
		f.Add(slices.Concat(begin(1), relation(oid), insert(`{"\\x00",NULL}`), wal("T", uint32(1), "\x00", uint32(1)), commit(2)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, c := range readStream(position{}, data) {
			for _, e := range c.Entries {
				c.Content(&e) // it panics if the entry lies outside the text
			}
		}
	})
}
