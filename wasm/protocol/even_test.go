// SPDX-License-Identifier: Apache-2.0

package protocol_test

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/wasm/protocol"
	"github.com/nervix-go/nervix/wasm/protocol/gen/nervix_wasm"
)

// Rows that lie evenly are read without following offsets. What the ledger makes of them must be what it makes of the same rows in another layout,
// also when tokens are foreign, repeated, missing, in another order, or of several batches, and when some were carried before.
func TestEvenRowsAreJudgedLikeOthers(t *testing.T) {
	// req: W-106, W-110, W-112 half: the layout that hosts and most guests write
	if testing.Short() {
		t.Skip("-short draws too few cases to cover every outcome")
	}
	whole, other, refused := 0, 0, 0
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 9).Draw(t, "rows")
		const first = 0x1d2c_3b4a_5968_7711
		message := evenMessage(n, first)
		even, built := protocol.NewLedger(first), protocol.NewLedger(first)
		for _, rows := range []int{rapid.SampledFrom([]int{n, n, n, n - 1, n + 1}).Draw(t, "issued"), 2} {
			even.Issue(rows)
			built.Issue(rows)
		}
		tokens := make([]uint64, n)
		for i := range tokens {
			tokens[i] = first + uint64(i)
		}
		source := bytes.Index(message, binary.LittleEndian.AppendUint64(nil, first)) // of row 0; its list is 16 bytes behind, the next row 32
		for range rapid.SampledFrom([]int{0, 0, 1, 2}).Draw(t, "edits") {
			i := rapid.IntRange(0, n-1).Draw(t, "row")
			tokens[i] = rapid.Uint64Range(first-1, first+uint64(n)+4).Draw(t, "token")
			binary.LittleEndian.PutUint64(message[source+32*i:], tokens[i])
			binary.LittleEndian.PutUint64(message[source+32*i+16:], tokens[i])
		}
		in, err := protocol.DecodeInput(message)
		if err != nil {
			t.Fatal(err)
		}
		acks := &nervix_wasm.AckSidecarT{Acked: []*nervix_wasm.AckTokenSetT{}, Nacked: []*nervix_wasm.NackSetT{}, MessageErrors: []*nervix_wasm.MessageErrorSetT{}}
		for _, token := range tokens {
			acks.Rows = append(acks.Rows, row(token))
		}
		twice := rapid.Bool().Draw(t, "twice")
		a, b := &protocol.Group{UsesInput: true, Outputs: []protocol.Bound{{Acks: in.Acks}}}, groupOf(t, true, acks)
		if twice { // two outputs of the same rows
			a.Outputs = append(a.Outputs, a.Outputs[0])
			b.Outputs = append(b.Outputs, b.Outputs[0])
		}
		s1, err1 := even.Check([]*protocol.Group{a})
		s2, err2 := built.Check([]*protocol.Group{b})
		if (err1 == nil) != (err2 == nil) || err1 != nil && err1.Error() != err2.Error() {
			t.Fatalf("%v, in another layout %v", err1, err2)
		}
		if d := cmp.Diff(s2, s1); d != "" {
			t.Fatal(d)
		}
		if d := cmp.Diff(fates(built), fates(even)); d != "" {
			t.Fatal(d)
		}
		switch {
		case err1 != nil:
			refused++
		case s1[0][0].Class == protocol.SelectAll:
			whole++
		default:
			other++
		}
		even.Settle(nil)
		built.Settle(nil)
		if even.Live() != built.Live() {
			t.Fatalf("%d live, in another layout %d", even.Live(), built.Live())
		}
		if d := cmp.Diff(fates(built), fates(even)); d != "" {
			t.Fatal(d)
		}
	})
	if whole < 10 || other < 10 || refused < 10 {
		t.Fatalf("saw %d whole batches, %d others and %d refused", whole, other, refused)
	}
}

func evenMessage(rows int, first uint64) []byte {
	e, err := protocol.NewInputEncoder(inputSchema)
	if err == nil {
		err = e.Prepare(inputBatch(rows), first)
	}
	if err != nil {
		panic(err)
	}
	message := make([]byte, e.Size())
	if err := e.WriteTo(message); err != nil {
		panic(err)
	}
	return message
}

// Decode gives what DecodeOutput and Bind give, whatever it decoded before, and returns the memory of a message once nothing needs it.
func TestDecodeReusesGroups(t *testing.T) {
	messages := [][]byte{packAligned(sample(t)), passThroughMessage(t, 3), packAligned(generatedOnly(t)), passThroughMessage(t, 1)}
	c, fresh := contract(), contract()
	for round := range 20 {
		alloc := memory.NewCheckedAllocator(memory.NewGoAllocator())
		var kept []*protocol.Group
		for i := range 3 {
			message := messages[(round+i*7)%len(messages)]
			b := memory.NewBufferWithAllocator(alloc.Allocate(len(message)), alloc)
			copy(b.Bytes(), message)
			g, err := c.Decode(b)
			b.Release()
			want, wantErr := bind(fresh, message)
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("%v, without reuse %v", err, wantErr)
			}
			if err != nil {
				continue
			}
			if len(g.Outputs) != len(want.Outputs) || g.UsesInput != want.UsesInput || (g.Generated == nil) != (want.Generated == nil) {
				t.Fatalf("%+v, without reuse %+v", g, want)
			}
			for k := range g.Outputs {
				if d := cmp.Diff(want.Outputs[k].Columns, g.Outputs[k].Columns); d != "" || g.Outputs[k].Route != want.Outputs[k].Route || g.Outputs[k].Acks.Rows() != want.Outputs[k].Acks.Rows() {
					t.Fatal(d)
				}
			}
			kept = append(kept, g)
		}
		if _, err := c.Decode(memory.NewBufferBytes([]byte("rubbish"))); err == nil {
			t.Fatal("rubbish was accepted")
		}
		for _, g := range kept {
			var column interface{ Release() }
			if g.Generated != nil {
				g.Generated.Column(0).Retain()
				column = g.Generated.Column(0)
			}
			g.Release()
			if column != nil {
				column.Release()
			}
		}
		alloc.AssertSize(t, 0)
	}
	l := protocol.NewLedger(1)
	message := memory.NewBufferBytes(passThroughMessage(t, 50))
	l.Issue(50)
	if n := testing.AllocsPerRun(100, func() {
		g, err := c.Decode(message)
		require.NoError(t, err)
		if _, err := l.Check([]*protocol.Group{g}); err != nil {
			t.Fatal(err)
		}
		g.Release()
	}); n > 8 { // the columns of the generated batch, and the list of groups
		t.Fatalf("%v allocations a message", n)
	}
}

func passThroughMessage(t *testing.T, n int) []byte {
	return packAligned(&nervix_wasm.OutputEnvelopeT{GeneratedArrowIpcBatch: stream(t, []arrow.Field{scoreField}, n), Outputs: []*nervix_wasm.RoutedOutputT{
		{OutputRelay: "alarms", Columns: []*nervix_wasm.OutputColumnRefT{column(protocol.Input, 0), column(protocol.Generated, 0), column(protocol.Uninitialized, 0)}, Acks: sidecar(rows(1, n))}}})
}
