// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestDatesTimesAndIntervals(t *testing.T) {
	const pipeline = "\nCREATE RELAY r SCHEMA s UNBRANCHED;\n" + fromClient + toFile + "START;"
	each(t, map[string]func(*testing.T, *nodes.Node){
		"current client": func(t *testing.T, n *nodes.Node) {
			r := newRowSession(t, n, "CREATE SCHEMA s (d DATE, days LIST<DATE>, t TIME, v INTERVAL);"+pipeline)
			s, p := r.subscribe(""), r.produce()
			const row = `{"d":"2026-03-01T00:00:00+00:00","days":[null,"1700-01-02T00:00:00+00:00"],"t":"09:30:00","v":"1 day"}`
			r.put(p, row)
			r.equal("the row", string(r.next(s).AppendJSON(nil, 0)), row)
		},
		"a date that no DATETIME holds": func(t *testing.T, n *nodes.Node) {
			r := newRowSession(t, n, `CREATE SCHEMA s (d STRING);
				CREATE SCHEMA dated (d DATE);
				CREATE RELAY r SCHEMA dated UNBRANCHED;
				CREATE INGESTOR i FROM CLIENT SCHEMA s TO r SET d = CAST(input.d AS DATE);
				`+toFile+"START;")
			s, p := r.subscribe(""), r.produce()
			r.put(p, `{"d":"9999-12-31"}`+"\n"+`{"d":"2026-03-01"}`)
			rows := r.next(s)
			r.equal("the row", string(rows.AppendJSON(nil, 0)), `{"d":"2026-03-01T00:00:00+00:00"}`)
			r.equal("the lost rows", rows.Lost, int64(1))
		},
		"older client": func(t *testing.T, n *nodes.Node) {
			r := newRowSession(t, n, "CREATE SCHEMA s (v INTERVAL);"+pipeline)
			s, reply := r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
			s.ended(reply, "argument.invalid", "field v is INTERVAL, which this client does not support")

			r = newRowSession(t, n, "CREATE SCHEMA s (d DATE);"+pipeline)
			_, reply = r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
			r.equal("the type", reply.(wire.RowsOpened).Fields[0].Type.Scalar, types.Datetime)
		},
	})
}
