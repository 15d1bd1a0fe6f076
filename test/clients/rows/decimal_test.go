// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/test/kit/columns"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestDecimalsAndExternalNames(t *testing.T) {
	const pipeline = "\nCREATE RELAY r SCHEMA s UNBRANCHED;\n" + fromClient + toFile + "START;"
	each(t, map[string]func(*testing.T, *nodes.Node){
		"current client": func(t *testing.T, n *nodes.Node) {
			r := newRowSession(t, n, "CREATE SCHEMA s (price DECIMAL(4, 2) NAMED 'Unit Price');"+pipeline)
			s, p := r.subscribe(""), r.produce()
			r.put(p, `{"Unit Price":12.5}`)
			r.equal("the row", string(r.next(s).AppendJSON(nil, 0)), `{"Unit Price":12.50}`)

			for scale, want := range map[int]string{2: "more digits than its precision", 3: "has the Arrow type"} {
				column := columns.Build(types.DecimalOf(4, scale), []any{decimal128.FromI64(10000)}, 0)
				schema := arrow.NewSchema([]arrow.Field{{Name: "price", Type: column.DataType()}}, nil)
				_, err := p.Send(r.ctx, array.NewRecordBatch(schema, []arrow.Array{column}, 1))
				r.fails(err, "batch.invalid", want)
			}
		},
		"older client": func(t *testing.T, n *nodes.Node) {
			r := newRowSession(t, n, "CREATE SCHEMA s (price DECIMAL(4, 2));"+pipeline)
			s, reply := r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
			s.ended(reply, "argument.invalid", "field price is DECIMAL(4, 2), which this client does not support")

			r = newRowSession(t, n, "CREATE SCHEMA s (price F64 NAMED 'Unit Price');"+pipeline)
			_, reply = r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
			r.equal("the external name", reply.(wire.RowsOpened).Fields[0].ExternalName, "")
		},
	})
}
