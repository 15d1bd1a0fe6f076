// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"testing"

	"github.com/nervix-go/nervix/plugins/go/descriptor"
	"github.com/nervix-go/nervix/plugins/go/internal/arrowipc"
	"github.com/nervix-go/nervix/plugins/go/internal/memory"
)

// freeCounter counts how often a body is freed.
type freeCounter int

func (c *freeCounter) Free([]byte) { *c++ }

// sinkMessages returns a schema with headers, and a batch of the payloads "a" and "bc".
func sinkMessages() (schema, batch []byte) {
	schema = arrowipc.SchemaMessage([]arrowipc.Field{
		{Name: "id", Type: arrowipc.Uint64}, {Name: "payload"}, {Name: descriptor.Headers.Name, Nullable: true},
	})
	parts, _, _ := new(arrowipc.Encoder).EncodeRaw(2, []arrowipc.Node{{Rows: 2}, {Rows: 2}, {Rows: 2}}, [][]byte{
		nil, arrowipc.AsBytes([]uint64{5, 6}),
		nil, arrowipc.AsBytes([]int32{0, 1, 3}), []byte("abc"),
		nil, arrowipc.AsBytes([]int32{0, 0, 1}), []byte("h"),
	})
	return schema, bytes.Join(parts, nil)
}

func TestColumnsKeepTheirBody(t *testing.T) {
	schema, batch := sinkMessages()
	decoder, err := newPayloadDecoder(schema)
	if err != nil {
		t.Fatal(err)
	}
	var freed freeCounter
	body := memory.NewBufferWithAllocator(batch, &freed)
	columns, err := decoder.decode(body)
	if err != nil {
		t.Fatal(err)
	}
	body.Release()
	p := Payloads{payloadColumns: columns}
	if freed != 0 || p.ID(1) != 6 || string(p.Payload(1)) != "bc" || string(p.Headers(1)) != "h" || p.Bytes() != 3 {
		t.Errorf("freed %d times; the last row is %d, %q, %q", freed, p.ID(1), p.Payload(1), p.Headers(1))
	}
	columns.release()
	if freed != 1 {
		t.Errorf("the body was freed %d times", freed)
	}
}

// Whatever decode accepts can be read without a panic.
func FuzzDecode(f *testing.F) {
	schema, batch := sinkMessages()
	f.Add(schema, batch)
	for i := range batch {
		damaged := bytes.Clone(batch)
		damaged[i] ^= 0x84
		f.Add(schema, damaged)
	}
	f.Fuzz(func(t *testing.T, schema, batch []byte) {
		decoder, err := newPayloadDecoder(schema)
		if err != nil {
			return
		}
		columns, err := decoder.decode(memory.NewBufferWithAllocator(batch, new(freeCounter)))
		if err != nil {
			return
		}
		p, size := Payloads{payloadColumns: columns}, 0
		for i := range p.Len() {
			_, _ = p.ID(i), p.Headers(i)
			size += len(p.Payload(i))
		}
		if size != p.Bytes() {
			t.Errorf("the payloads have %d bytes, but Bytes returns %d", size, p.Bytes())
		}
	})
}
