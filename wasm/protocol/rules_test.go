// SPDX-License-Identifier: Apache-2.0

package protocol_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"

	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire/verify"
	"github.com/nervix-go/nervix/wasm/protocol"
	"github.com/nervix-go/nervix/wasm/protocol/gen/nervix_wasm"
)

// place walks from the root table: a step from 0 on follows the member in that slot, element(i) the i-th element of a vector of tables.
func place(b []byte, steps ...int) int {
	follow := func(at int) int { return at + int(binary.LittleEndian.Uint32(b[at:])) }
	pos := follow(4)
	for _, s := range steps {
		if s < 0 {
			pos = follow(pos + 4 + 4*(-1-s))
		} else {
			pos = follow(pos + int(binary.LittleEndian.Uint16(b[vtableEntry(b, pos, s):])))
		}
	}
	return pos
}

func element(i int) int { return -1 - i }

func vtableEntry(b []byte, table, slot int) int {
	return table - int(int32(binary.LittleEndian.Uint32(b[table:]))) + 4 + 2*slot
}

// without removes a member by its vtable entry. Tables share vtables, so the table gets one of its own, at the end of the message.
func without(b []byte, slot int, steps ...int) []byte {
	b = slices.Clone(b)
	pos := place(b, steps...)
	from := vtableEntry(b, pos, -2)
	own := slices.Clone(b[from : from+int(binary.LittleEndian.Uint16(b[from:]))])
	binary.LittleEndian.PutUint16(own[4+2*slot:], 0)
	binary.LittleEndian.PutUint32(b[pos:], uint32(pos-len(b)))
	return prefixed(append(b, own...)[4:])
}

func patched(b []byte, change func(b []byte)) []byte {
	b = slices.Clone(b)
	change(b)
	return b
}

func prefixed(b []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(b))), b...)
}

const payload = 1 // slot of Message

// refusal is one mutated message and what it breaks.
type refusal struct {
	name    string
	message []byte
	class   protocol.Class
	rule    verify.Rule
}

func outputRefusals(t *testing.T) []refusal {
	good := packOutput(sample(t))
	outputs, alarms := []int{payload, 1}, []int{payload, 1, element(0)}
	acks := append(slices.Clone(alarms), 2)
	under := func(path []int, more ...int) []int { return append(slices.Clone(path), more...) }
	all := []refusal{
		{"nothing", nil, protocol.ClassLength, ""},
		{"three bytes", good[:3], protocol.ClassLength, ""},
		{"a prefix alone", prefixed(nil), protocol.ClassIdentifier, ""},
		{"a prefix that fits a buffer without identifier", prefixed(good[4:8]), protocol.ClassIdentifier, ""},
		{"eleven bytes", prefixed(good[4:11]), protocol.ClassIdentifier, ""},
		{"twelve bytes", prefixed(good[4:12]), protocol.ClassVerification, verify.RuleOffset},
		{"one byte less", good[:len(good)-1], protocol.ClassLength, ""},
		{"one byte more", append(slices.Clone(good), 0), protocol.ClassLength, ""},
		{"prefix one less", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b, uint32(len(b)-5)) }), protocol.ClassLength, ""},
		{"prefix one more", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b, uint32(len(b)-3)) }), protocol.ClassLength, ""},
		{"no prefix", good[4:], protocol.ClassLength, ""},
		{"identifier NVWX", patched(good, func(b []byte) { copy(b[8:], "NVWX") }), protocol.ClassIdentifier, ""},
		{"CBOR", prefixed([]byte("\xa1\x67outputs\x80 and more bytes")), protocol.ClassIdentifier, ""},
		{"bytes behind the message", prefixed(append(slices.Clone(good[4:]), "hidden!!"...)), protocol.ClassVerification, verify.RuleTrailing},
		{"root outside", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b[4:], uint32(len(b))) }), protocol.ClassVerification, verify.RuleOffset},
		{"vtable outside", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b[place(b):], 0x7fffffff) }), protocol.ClassVerification, verify.RuleVtable},
		{"vtable too short", patched(good, func(b []byte) { b[vtableEntry(b, place(b), -2)] = 2 }), protocol.ClassVerification, verify.RuleVtable},
		{"member outside its table", patched(good, func(b []byte) { b[vtableEntry(b, place(b, payload), 0)] = 200 }), protocol.ClassVerification, verify.RuleVtable},
		{"odd offset", patched(good, func(b []byte) { b[vtableEntry(b, place(b, payload), 0)]++ }), protocol.ClassVerification, verify.RuleVtable},
		{"vector outside", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b[place(b, outputs...):], 1<<30) }), protocol.ClassVerification, verify.RuleOffset},
		{"generated batch outside", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b[place(b, payload, 0):], 1<<31) }), protocol.ClassVerification, verify.RuleOffset},
		{"tokens outside", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b[place(b, under(acks, 0, element(0), 0)...):], 1<<29) }), protocol.ClassVerification, verify.RuleOffset},
		{"rows outside", patched(good, func(b []byte) { binary.LittleEndian.PutUint32(b[place(b, under(acks, 0)...):], 1<<28) }), protocol.ClassVerification, verify.RuleOffset},
		{"relay is not text", patched(good, func(b []byte) { b[place(b, under(alarms, 0)...)+4] = 0xFF }), protocol.ClassVerification, verify.RuleText},
		{"relay has no terminator", patched(good, func(b []byte) { b[place(b, under(alarms, 0)...)+4+len("alarms")] = 'x' }), protocol.ClassVerification, verify.RuleTerminator},
		{"reason is not text", patched(good, func(b []byte) { b[place(b, under(acks, 2, element(0), 1)...)+4] = 0xC3 }), protocol.ClassVerification, verify.RuleText},
		{"unknown variant", patched(good, func(b []byte) { setByte(b, place(b), 0, 9) }), protocol.ClassPayload, ""},
		{"an input envelope", sampleInput(t, 3), protocol.ClassPayload, ""},
		{"an init payload", samples(t)["init"], protocol.ClassPayload, ""},
		{"no variant", patched(good, func(b []byte) { setByte(b, place(b), 0, 0) }), protocol.ClassVerification, verify.RuleRequired},
		{"unknown column source", patched(good, func(b []byte) { setByte(b, place(b, under(alarms, 1, element(1))...), 0, 3) }), protocol.ClassEnum, ""},
		{"uninitialized column with index", patched(good, func(b []byte) { setByte(b, place(b, under(outputs, element(1), 1, element(1))...), 0, 2) }), protocol.ClassUninitialized, ""},
	}
	for name, path := range map[string]struct {
		slots int
		steps []int
	}{
		"Message": {2, nil}, "OutputEnvelope": {2, []int{payload}}, "RoutedOutput": {3, alarms}, "AckSidecar": {4, acks},
		"OutputRow": {1, under(acks, 0, element(0))}, "AckTokenSet": {1, under(acks, 1, element(0))}, "NackSet": {2, under(acks, 2, element(0))},
		"MessageErrorSet": {2, under(acks, 3, element(0))},
	} {
		for slot := range path.slots {
			all = append(all, refusal{name + " without member " + string(rune('0'+slot)), without(good, slot, path.steps...), protocol.ClassVerification, verify.RuleRequired})
		}
	}
	return all
}

// setByte changes a member of one byte.
func setByte(b []byte, table, slot int, v byte) {
	b[table+int(binary.LittleEndian.Uint16(b[vtableEntry(b, table, slot):]))] = v
}

func judge(t *testing.T, all []refusal, decode func([]byte) error) {
	t.Helper()
	for _, c := range all {
		err := decode(c.message)
		if protocol.ClassOf(err) != c.class || ruleOf(err) != c.rule || !fault.Has(err, fault.WasmMessage) {
			t.Errorf("%s: %v; want %v, %q", c.name, err, c.class, c.rule)
		}
	}
}

// TestOutputRules has one mutated message for each rule.
func TestOutputRules(t *testing.T) {
	// req: W-060 half: the bytes; that they are the bytes of the call is the engine's part
	// req: W-111
	// req: W-112 half: union, enumerations, required members, identifier, prefix, trailing bytes; the rest in TestBindRules and the ledger's tests
	// req: W-113
	// req: W-115 half: the decoder; not yet a guest
	// req: A10
	judge(t, outputRefusals(t), func(b []byte) error { _, err := protocol.DecodeOutput(b); return err })
}

func TestInputRules(t *testing.T) {
	good := sampleInput(t, 2)
	all := []refusal{
		{"an output", packOutput(sample(t)), protocol.ClassPayload, ""},
		{"no batch", without(good, 0, payload), protocol.ClassVerification, verify.RuleRequired},
		{"no sidecar", without(good, 1, payload), protocol.ClassVerification, verify.RuleRequired},
		{"no tokens", without(good, 0, payload, 1, 0, element(0)), protocol.ClassVerification, verify.RuleRequired},
		{"cut", good[:len(good)-8], protocol.ClassLength, ""},
		{"misaligned source token", patched(good, func(b []byte) { b[vtableEntry(b, place(b, payload, 1, 0, element(0)), 1)] = 4 }), protocol.ClassVerification, verify.RuleAlignment},
	}
	judge(t, all, func(b []byte) error { _, err := protocol.DecodeInput(b); return err })
	if in, err := protocol.DecodeInput(without(good, 1, payload, 1, 0, element(0))); err != nil || in.Acks.Row(0).HasSource {
		t.Fatal("a row without source token", err)
	}
}

func TestInitAndSnapshotRules(t *testing.T) {
	init := samples(t)["init"]
	field := []int{payload, 3, 1, element(0)}
	kind := append(slices.Clone(field), 1)
	vec := []int{payload, 4, element(1), 1, element(14), 1}
	all := []refusal{
		{"an output", packOutput(sample(t)), protocol.ClassPayload, ""},
		{"identifier", patched(init, func(b []byte) { copy(b[8:], "NVWX") }), protocol.ClassIdentifier, ""},
		{"unknown type", patched(init, func(b []byte) { setByte(b, place(b, kind...), 0, 16) }), protocol.ClassEnum, ""},
		{"vec without element", without(init, 1, vec...), protocol.ClassElement, ""},
		{"array without element", without(init, 1, append(slices.Clone(vec), 1)...), protocol.ClassElement, ""},
		{"optional is 2", patched(init, func(b []byte) { setByte(b, place(b, payload, 3, 1, element(1)), 2, 2) }), protocol.ClassVerification, verify.RuleBool},
		{"hidden bytes", prefixed(append(slices.Clone(init[4:]), "hidden!!"...)), protocol.ClassVerification, verify.RuleTrailing},
		{"no name of the domain", without(init, 0, payload), protocol.ClassVerification, verify.RuleRequired},
		{"no type of the domain", without(init, 1, payload), protocol.ClassVerification, verify.RuleRequired},
		{"no input schema", without(init, 3, payload), protocol.ClassVerification, verify.RuleRequired},
		{"no output schemas", without(init, 4, payload), protocol.ClassVerification, verify.RuleRequired},
		{"field without name", without(init, 0, field...), protocol.ClassVerification, verify.RuleRequired},
		{"field without type", without(init, 1, field...), protocol.ClassVerification, verify.RuleRequired},
	}
	judge(t, all, func(b []byte) error { _, err := protocol.DecodeInit(b); return err })

	snapshot := samples(t)["snapshot"]
	all = []refusal{
		{"an init payload", init, protocol.ClassPayload, ""},
		{"no init payload", without(snapshot, 0, payload), protocol.ClassVerification, verify.RuleRequired},
		{"no state", without(snapshot, 1, payload), protocol.ClassVerification, verify.RuleRequired},
		{"cut", snapshot[:len(snapshot)-1], protocol.ClassLength, ""},
	}
	judge(t, all, func(b []byte) error { _, err := protocol.DecodeSnapshot(b); return err })
	if _, err := protocol.EncodeSnapshot(protocol.Snapshot{Init: []byte("no init")}); !fault.Has(err, fault.WasmUnencodable) {
		t.Fatal(err)
	}
}

// TestUnknownMembersAreIgnored reads a message of a later schema: a new member, and the text it owns.
func TestUnknownMembersAreIgnored(t *testing.T) {
	// req: W-111
	b := flatbuffers.NewBuilder(256)
	later := b.CreateString("a text of a later version")
	b.StartVector(4, 0, 4)
	empty := b.EndVector(0)
	b.StartVector(1, 0, 1)
	none := b.EndVector(0)
	b.StartObject(4)
	b.PrependUOffsetTSlot(0, none, 0)
	b.PrependUOffsetTSlot(1, empty, 0)
	b.PrependUOffsetTSlot(3, later, 0)
	envelope := b.EndObject()
	nervix_wasm.MessageStart(b)
	nervix_wasm.MessageAddPayload(b, envelope)
	nervix_wasm.MessageAddPayloadType(b, nervix_wasm.MessagePayloadOutputEnvelope)
	b.FinishSizePrefixedWithFileIdentifier(nervix_wasm.MessageEnd(b), []byte(protocol.Identifier))
	got, err := protocol.DecodeOutput(b.FinishedBytes())
	if err != nil || len(got.Routed) != 0 {
		t.Fatal(err)
	}
}

// TestMessageErrorsSayWhatIsWrong keeps the texts that end up in diagnostics, and that no byte of a guest is in them.
func TestMessageErrorsSayWhatIsWrong(t *testing.T) {
	// req: W-248 half: texts of refused messages; not yet the whole way
	var texts strings.Builder
	for _, c := range outputRefusals(t) {
		_, err := protocol.DecodeOutput(c.message)
		var m *protocol.MessageError
		if !errors.As(err, &m) {
			t.Fatal(c.name)
		}
		texts.WriteString(protocol.Plain(err) + "\n")
	}
	for _, want := range []string{
		"the message of the wasm guest is invalid: length mismatch: the size prefix asks for 4 bytes, there are 0",
		"the message of the wasm guest is invalid: invalid identifier: the message is not marked NVWY",
		"the message of the wasm guest is invalid: unexpected payload: OutputEnvelope expected, variant 9 found",
		"the message of the wasm guest is invalid: unexpected payload: OutputEnvelope expected, InputEnvelope found",
		"the message of the wasm guest is invalid: unknown enum: ColumnSource has no value 3",
		"the message of the wasm guest is invalid: invalid uninitialized index: an uninitialized column has index 1 instead of 0",
		"the message of the wasm guest is invalid: failed verification: AckSidecar: required member is missing",
	} {
		if !strings.Contains(texts.String(), want) {
			t.Errorf("no error says %q:\n%s", want, texts.String())
		}
	}
	if bytes.ContainsAny([]byte(texts.String()), "\xff\xc3") || strings.Contains(texts.String(), "hidden") || strings.Contains(texts.String(), "sensor") {
		t.Error("bytes of the guest are in an error")
	}
}

// TestBuilderOrder keeps a trap of the Go builder in sight that docs/internals/formats/guest.md warns of: it shares the layout of a table of 12 bytes with one of
// 16 when their members begin at the same places.
func TestBuilderOrder(t *testing.T) {
	for _, c := range []struct {
		name        string
		tokensFirst bool
		rule        verify.Rule
	}{{"the order of Pack", true, ""}, {"tokens last", false, verify.RuleVtable}} {
		b := flatbuffers.NewBuilder(256)
		reason := b.CreateString("no")
		b.StartVector(8, 1, 8)
		b.PrependUint64(7)
		list := b.EndVector(1)
		table := func(second func()) flatbuffers.UOffsetT {
			b.StartObject(2)
			if c.tokensFirst {
				b.PrependUOffsetTSlot(0, list, 0)
			}
			second()
			if !c.tokensFirst {
				b.PrependUOffsetTSlot(0, list, 0)
			}
			return b.CreateVectorOfTables([]flatbuffers.UOffsetT{b.EndObject()})
		}
		nacked := table(func() { b.PrependUOffsetTSlot(1, reason, 0) })
		rows := table(func() { nervix_wasm.OutputRowAddSourceToken(b, 7) })
		none := b.CreateVectorOfTables(nil)
		nervix_wasm.AckSidecarStart(b)
		nervix_wasm.AckSidecarAddRows(b, rows)
		nervix_wasm.AckSidecarAddAcked(b, none)
		nervix_wasm.AckSidecarAddNacked(b, nacked)
		nervix_wasm.AckSidecarAddMessageErrors(b, none)
		acks := nervix_wasm.AckSidecarEnd(b)
		ipc := b.CreateByteVector(nil)
		nervix_wasm.InputEnvelopeStart(b)
		nervix_wasm.InputEnvelopeAddArrowIpcBatch(b, ipc)
		nervix_wasm.InputEnvelopeAddAcks(b, acks)
		envelope := nervix_wasm.InputEnvelopeEnd(b)
		nervix_wasm.MessageStart(b)
		nervix_wasm.MessageAddPayload(b, envelope)
		nervix_wasm.MessageAddPayloadType(b, nervix_wasm.MessagePayloadInputEnvelope)
		b.FinishSizePrefixedWithFileIdentifier(nervix_wasm.MessageEnd(b), []byte(protocol.Identifier))
		if _, err := protocol.DecodeInput(b.FinishedBytes()); ruleOf(err) != c.rule {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
