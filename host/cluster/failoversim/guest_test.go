// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"bytes"
	"context"
	"math/big"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/wasm/protocol"
	"github.com/nervix-go/nervix/wasm/protocol/gen/nervix_wasm"
)

// module implements protocol.Modules and protocol.Module.
type module struct{ p *process }

func (m module) Acquire(context.Context, protocol.Pin) (protocol.Module, error) { return m, nil }
func (module) Release()                                                         {}

func (m module) Instantiate(protocol.Limits, vtime.Logical) (protocol.Guest, error) {
	return &guest{p: m.p}, nil
}

func (m module) Replay(_ protocol.Limits, recording []byte) (protocol.Guest, protocol.Answer, error) {
	g := &guest{p: m.p}
	g.seen.SetBytes(recording)
	return g, protocol.Answer{}, nil
}

// guest forwards its input. Its state is the set of rows that it has seen, which redelivery does
// not change.
type guest struct {
	p    *process
	op   protocol.Op
	seen big.Int
}

func (g *guest) Begin(op protocol.Op, _ vtime.Logical)  { g.op = op }
func (g *guest) Dump() (protocol.Answer, error)         { return protocol.Answer{Output: g.seen.Bytes()}, nil }
func (*guest) OnTimeout(int64) (protocol.Answer, error) { return protocol.Answer{}, nil }
func (*guest) Flush() (protocol.Answer, error)          { return protocol.Answer{}, nil }
func (*guest) ReadEmit() (protocol.Answer, error)       { return protocol.Answer{}, nil }
func (g *guest) Record() ([]byte, bool)                 { return g.seen.Bytes(), true }
func (*guest) StopRecording()                           {}
func (*guest) Replayable() bool                         { return true }
func (*guest) Close() error                             { return nil }

func (g *guest) Send(m protocol.Message) (a protocol.Answer, err error) {
	message := make([]byte, m.Size())
	switch err = m.WriteTo(message); {
	case err != nil:
	case g.op == protocol.OpRestore:
		g.seen.SetBytes(message)
	case g.op == protocol.OpBatch:
		a.Output, err = g.process(message)
	}
	return a, err
}

func (g *guest) process(message []byte) (output []byte, _ error) {
	in, err := protocol.DecodeInput(message)
	if err != nil {
		return nil, err
	}
	r, err := ipc.NewReader(bytes.NewReader(in.Arrow))
	if err != nil {
		return nil, err
	}
	defer r.Release()
	batch, err := r.Read()
	if err != nil {
		return nil, err
	}
	rows := batch.Column(1).(*array.Int64).Values()
	if p := g.p; p.c.bank == nil && p.alive() && p.c.shard().Owner() == p.id { // a former owner deletes its copy
		p.c.checker.processing(p.id, branchOf(int(rows[0])), &g.seen, int(p.position.Load()))
	}
	var tokens []uint64
	for i, row := range rows {
		g.seen.SetBit(&g.seen, int(row), 1)
		tokens = append(tokens, in.Acks.Row(i).Source)
	}
	return forward(tokens), nil
}

// forward returns the message that emits the input rows with the given tokens unchanged.
func forward(tokens []uint64) []byte {
	acks := &nervix_wasm.AckSidecarT{
		Acked: []*nervix_wasm.AckTokenSetT{}, Nacked: []*nervix_wasm.NackSetT{},
		MessageErrors: []*nervix_wasm.MessageErrorSetT{},
	}
	for _, token := range tokens {
		acks.Rows = append(acks.Rows, &nervix_wasm.OutputRowT{Tokens: []uint64{token}, SourceToken: &token})
	}
	envelope := &nervix_wasm.OutputEnvelopeT{GeneratedArrowIpcBatch: []byte{}, Outputs: []*nervix_wasm.RoutedOutputT{{
		OutputRelay: "outs", Columns: []*nervix_wasm.OutputColumnRefT{{ColumnIndex: 0}, {ColumnIndex: 1}}, Acks: acks,
	}}}
	payload := &nervix_wasm.MessagePayloadT{Type: nervix_wasm.MessagePayloadOutputEnvelope, Value: envelope}
	b := flatbuffers.NewBuilder(256)
	b.FinishSizePrefixedWithFileIdentifier((&nervix_wasm.MessageT{Payload: payload}).Pack(b), []byte(protocol.Identifier))
	return bytes.Clone(b.FinishedBytes())
}
