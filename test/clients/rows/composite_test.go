// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestCompositeRows(t *testing.T) {
	typ := types.ListOf(types.StructOf(types.Member{Name: "Tags", Type: types.MapOf(types.Of(types.I64))}))
	program := "CREATE SCHEMA s (v " + typ.String() + ");\nCREATE RELAY r SCHEMA s UNBRANCHED;\n" + fromClient + toFile + "START;"
	each(t, map[string]func(*testing.T, *nodes.Node){
		"current client": func(t *testing.T, n *nodes.Node) {
			const row = `{"v":[null,{"Tags":{"k":1}}]}`
			r := newRowSession(t, n, program)
			s, p := r.subscribe(""), r.produce()
			r.put(p, row)
			received := r.next(s)
			r.equal("the row from JSON", string(received.AppendJSON(nil, 0)), row)
			_, err := p.Send(r.ctx, received.Record)
			nodes.NoError(t, err)
			r.equal("the row from Arrow", string(r.next(s).AppendJSON(nil, 0)), row)
		},
		"older client": func(t *testing.T, n *nodes.Node) {
			r := newRowSession(t, n, program)
			s, reply := r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
			s.ended(reply, "argument.invalid", "which this client does not support")
		},
	})
}
