// SPDX-License-Identifier: Apache-2.0

// Command orders is the first connector of docs/how-to/write-a-connector.md: a source that generates five orders.
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/nervix-go/nervix/connectors/file/fileconn"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func main() {
	c := fileconn.Connector() // keeps the kind `file`, its CONFIG and its sink
	c.Descriptor.Source = &descriptor.Source{Options: c.Descriptor.Source.Options, Position: []string{"order"}, Finite: true}
	c.Source = func() sdk.Source { return &orders{} }
	sdk.Serve(c)
}

// orders delivers the orders 1 to 5. A position is the number of an order.
type orders struct{ last uint64 }

// Open resumes after the stored position, which is empty on the first run.
func (o *orders) Open(_ context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	if len(r.Position) == 8 {
		o.last = binary.LittleEndian.Uint64(r.Position)
	}
	return sdk.SourceOpened{}, nil
}

// Read adds rows until the batch is full. It returns io.EOF after the last row.
func (o *orders) Read(_ context.Context, b *sdk.Batch) error {
	for ; !b.Full(); o.last++ {
		if o.last >= 5 {
			return io.EOF
		}
		add(b, o.last+1)
	}
	return nil
}

// Reject redelivers a row that failed downstream.
func (*orders) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	add(b, binary.LittleEndian.Uint64(position))
	return nil
}

func (*orders) Close() error { return nil }

func add(b *sdk.Batch, n uint64) {
	b.Append(fmt.Appendf(nil, `{"order":%d,"customer":"shop","amount":9.5}`, n), binary.LittleEndian.AppendUint64(nil, n))
}
