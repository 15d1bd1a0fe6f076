// SPDX-License-Identifier: Apache-2.0

package model

import (
	"encoding/json"
	"slices"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// TableCodec decodes the changes of one of several tables that share an ingestor, so that the cost of a row does
// not grow with the columns of the others. Its schema is the input of that table's route.
//
// The last field is descriptor.ChangeRecordKey, which a database does not use. The ingestor sets it to the number of rows
// directly before the change that are not for its table. It is no field of its own, because stored relays would lack it.
type TableCodec struct {
	*Codec
	Decoding codec.Options
}

// tableRoutes is routes for an ingestor that several captured tables share. It also sets plan.Tables.
func (n *node) tableRoutes(def *ast.CreateIngestor, plan *Ingestor) (complete bool) {
	var captured []descriptor.CapturedTable
	_ = json.Unmarshal([]byte(def.Source.Options.Texts()[descriptor.TablesOption]), &captured) // the compiler wrote it
	shared := n.input
	defer func() { n.input = shared }()
	for i, route := range def.Routes {
		relay := n.b.g.Relay(route.To.Name)
		if relay == nil || i >= len(captured) {
			return false
		}
		n.input = changeSchema(shared, relay.Schema, captured[i])
		coding := def.Decode
		coding.Dates = true
		table := TableCodec{Codec: n.b.bindInline(n.r, coding, n.input), Decoding: sqlDecoding}
		route.Construct = withAssignment(route.Construct, descriptor.ChangeRecordKey, "input."+descriptor.ChangeRecordKey)
		made, ok := n.route(i, route)
		if !ok || table.Codec == nil {
			return false
		}
		plan.Tables, plan.Routes = append(plan.Tables, table), append(plan.Routes, made)
	}
	return true
}

// changeSchema returns the schema of the changes of one table. shared is that of the ingestor, which has the
// columns of all tables if release 0.4 has compiled it. Otherwise they are as in the table's relay of changes.
func changeSchema(shared, relay *types.Schema, table descriptor.CapturedTable) *types.Schema {
	last, _ := shared.Index(descriptor.ChangeTable)
	fields := slices.Clone(shared.Fields()[:last+1])
	for _, column := range table.Columns {
		member := ident.Name(column.Member)
		if at, ok := shared.Index(member); ok {
			fields = append(fields, shared.Field(at))
			continue
		}
		at, _ := relay.Index(ident.Name(column.Field))
		stored := relay.Field(at)
		if stored.Type.Scalar == types.Decimal && column.Form == descriptor.FormText { // the route converts it
			stored.Type = types.Of(types.String)
		}
		fields = append(fields, types.Field{Name: member, Type: stored.Type, Optional: true, Sensitive: stored.Sensitive})
	}
	fields = append(fields, types.Field{Name: descriptor.ChangeRecordKey, Type: types.Of(types.String), Optional: true})
	return types.NewSchema(shared.Name(), fields)
}
