// SPDX-License-Identifier: Apache-2.0

// Command orders is the first connector of docs/how-to/write-a-connector.md: a source that generates five orders.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/nervix-go/nervix/connectors/file/fileconn"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func main() {
	c := fileconn.Connector() // keeps the kind `file`, its CONFIG and its sink
	c.Descriptor.Source = &descriptor.Source{Options: c.Descriptor.Source.Options, Finite: true}
	sdk.Serve(c.WithReader(sdk.ReplayDeterministic, func() sdk.Reader { return orders{} }))
}

// orders delivers the orders 1 to 5. A cursor is the number of the last order, as text.
type orders struct{}

func (orders) Open(context.Context, sdk.SourceRequest) error { return nil }
func (orders) Close() error                                  { return nil }

// Read continues after the cursor, which is empty on the first run.
func (orders) Read(_ context.Context, cursor []byte, out *sdk.Output) error {
	last, err := strconv.Atoi(cmp.Or(string(cursor), "0"))
	if err != nil {
		return err
	}
	for n := last + 1; n <= 5; n++ {
		out.Insert(fmt.Appendf(nil, `{"order":%d,"customer":"shop","amount":9.5}`, n))
		if err := out.Checkpoint([]byte(strconv.Itoa(n))); err != nil {
			return err
		}
	}
	return io.EOF
}
