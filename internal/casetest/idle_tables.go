// SPDX-License-Identifier: Apache-2.0

package casetest

import (
	"context"
	"fmt"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// load executes the program on the node. For a case, it then adds an emitter to each table that would
// not run for lack of a reader, so that the table can be fed.
func (r *run) load(ctx context.Context, asWritten bool) error {
	if err := r.config.Load(ctx, r.node, asWritten); err != nil || asWritten {
		return err
	}
	for name, domain := range r.node.Control().State().Domains {
		graph, err := r.node.Engine().Graph(domain)
		if err != nil {
			return err
		}
		for i, table := range graph.Idle {
			emitter := ident.Ref{Domain: name, Kind: ident.KindEmitter, Name: ident.Name(fmt.Sprint("nervix_test_reader_", i))}
			text := fmt.Sprintf("CREATE EMITTER %s FROM `%s` TO STDOUT ENCODE JSON", emitter.Name, table.Ref.Name)
			// If this is rejected, the table stays idle, and only a case that feeds it fails.
			r.node.Control().Execute(ctx, control.Request{User: r.node.Operator(), Domain: name, Text: text})
			r.added = append(r.added, table.Ref, emitter)
		}
	}
	return nil
}
