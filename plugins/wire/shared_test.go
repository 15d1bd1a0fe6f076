// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/test/kit/require"
)

// sharedPair returns both ends of a socket and the memory file, which the connector maps if join is set.
func sharedPair(t *testing.T, join bool) (host, connector *Conn, file *os.File) {
	t.Helper()
	ends := pairs(t)["socket"]
	a, file, err := Share(ends[0])
	b := ends[1]
	if err == nil && join {
		b, err = JoinShared(b, file)
	}
	require.NoError(t, err)
	host, connector = New(a, DefaultMaxBody), New(b, DefaultMaxBody)
	t.Cleanup(func() { _, _, _ = host.Close(), connector.Close(), file.Close() })
	return host, connector, file
}

// transfer sends size payload bytes between a head and a tail, in a block of the given size. It
// returns the received body and the sender's payloads, which are nil unless they were in a slot.
func transfer(t *testing.T, from, to *Conn, blockSize, size int) (body *memory.Buffer, shared []byte) {
	t.Helper()
	block := from.NewBlock(64, blockSize)
	payloads := append(block.Bytes(), bytes.Repeat([]byte{byte(size%251 + 1)}, size)...)
	if block.slot.end != nil && size <= cap(block.Bytes()) {
		shared = payloads
	}
	parts := [][]byte{[]byte("the head"), payloads, []byte("the tail")}
	want, sent := bytes.Join(parts, nil), make(chan error, 1)
	go func() { sent <- from.WriteBlock(Header{Kind: KindBatch, Arg: 7}, block, parts...) }()
	h, body, err := to.Read(open)
	if err = errors.Join(err, <-sent); err != nil {
		t.Fatal(err)
	}
	if h != (Header{Length: uint32(len(want)), Kind: KindBatch, Arg: 7}) || !bytes.Equal(body.Bytes(), want) {
		t.Fatalf("a body of %d bytes was changed; header %+v", size, h)
	}
	return body, shared
}

func TestSharedBodiesFallBackToTheSocket(t *testing.T) {
	host, connector, _ := sharedPair(t, true)
	for _, c := range []struct {
		block, size int
		shared      bool
	}{
		{100, 50, false}, {leastShared, 50, true}, {sourceSlotBytes - 64, sourceSlotBytes - 72, true},
		{sourceSlotBytes - 63, 50, false}, {leastShared, sourceSlotBytes, false},
	} {
		body, shared := transfer(t, connector, host, c.block, c.size)
		if body.Release(); (shared != nil) != c.shared {
			t.Errorf("%+v: shared is %t", c, shared != nil)
		}
	}
	for i := range sourceSlots {
		if host.shared.word(sourceArea.firstWord+i).Load() != 0 {
			t.Errorf("slot %d was not freed", i)
		}
	}

	older, unaware, _ := sharedPair(t, false)
	body, shared := transfer(t, older, unaware, leastShared, 50)
	if body.Release(); shared != nil {
		t.Error("a connector that has not mapped the file got a shared body")
	}
}

func TestWriteSharedUsesASlotOnlyIfItFits(t *testing.T) {
	host, connector, _ := sharedPair(t, true)
	for size, shared := range map[int]bool{leastShared - 1: false, sinkSlotBytes: true, sinkSlotBytes + 1: false} {
		want, sent := bytes.Repeat([]byte("abc"), size/3+1)[:size], make(chan error, 1)
		go func() { sent <- host.WriteShared(Header{Kind: KindBatch}, want[:10], want[10:]) }()
		_, body, err := connector.Read(open)
		require.NoError(t, errors.Join(err, <-sent))
		if used := host.shared.word(sinkArea.firstWord).Load() == 1; used != shared || !bytes.Equal(body.Bytes(), want) {
			t.Errorf("%d bytes: the body was changed, or shared is %t", size, used)
		}
		body.Release()
	}
}

func TestSinkKeepsItsSlotsUntilItReleasesThem(t *testing.T) {
	host, connector, _ := sharedPair(t, true)
	var held []*memory.Buffer
	for i := range sinkSlots + 1 {
		body, shared := transfer(t, host, connector, leastShared, 100+i)
		if held = append(held, body); (shared != nil) != (i < sinkSlots) {
			t.Errorf("body %d: shared is %t", i, shared != nil)
		}
	}
	held[0].Release()
	var shared []byte
	if held[0], shared = transfer(t, host, connector, leastShared, 100); shared == nil {
		t.Error("a released slot was not reused")
	}
	_, _ = host.Close(), connector.Close()
	for i, body := range held {
		if got := body.Bytes()[8]; got != byte(101+i) {
			t.Errorf("body %d holds %d after Close", i, got)
		}
		body.Release()
	}
	if a, b := host.shared.refs.Load(), connector.shared.refs.Load(); a != 0 || b != 0 {
		t.Errorf("the mappings keep %d and %d references", a, b)
	}
	if host.NewBlock(0, leastShared).slot.end != nil {
		t.Error("a closed connection lent unmapped memory")
	}
}

func TestConnectorCannotChangeWhatTheHostHasRead(t *testing.T) {
	host, connector, file := sharedPair(t, true)
	body, shared := transfer(t, connector, host, leastShared, 100)
	defer body.Release()
	if shared[0]++; body.Bytes()[8] == shared[0] {
		t.Error("the host's body is in shared memory")
	}
	if file.Truncate(0) == nil {
		t.Error("the memory file can be truncated")
	}
}

func TestSharedBodyOutsideItsSlotIsAViolation(t *testing.T) {
	frame := func(offset uint64, size uint32) []byte {
		b := make([]byte, HeaderBytes)
		Header{Length: size, Kind: KindBatch}.put(b)
		b[sharedAt] = 1
		return binary.LittleEndian.AppendUint64(b, offset)
	}
	for name, b := range map[string][]byte{
		"control words": frame(0, 8), "other area": frame(sinkStart, 8), "far away": frame(math.MaxUint64, 8),
		"empty": frame(controlBytes, 0), "two slots": frame(controlBytes+1, sourceSlotBytes),
	} {
		host, connector, _ := sharedPair(t, true)
		_, _ = connector.c.Write(b)
		if _, _, err := host.Read(open); !errors.Is(err, ErrViolation) {
			t.Errorf("%s: %v", name, err)
		}
	}
	host, unaware, _ := sharedPair(t, false)
	_, _ = host.c.Write(frame(sinkStart, 8))
	if _, _, err := unaware.Read(open); !errors.Is(err, ErrViolation) {
		t.Errorf("without a memory file: %v", err)
	}
}
