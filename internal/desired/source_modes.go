// SPDX-License-Identifier: Apache-2.0

package desired

import (
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// FillSourceModes sets the omitted MODE of the ingestors whose default depends on a partitioned emitter,
// and returns the statements that it has modified. Executed one by one, they then get the same mode as in
// a transaction, even if the emitter comes later.
func (p *Program) FillSourceModes() map[ast.Statement]bool {
	filled := map[ast.Statement]bool{}
	for _, d := range p.Domains {
		all := catalog.New(d.Name, d.definitions)
		for _, def := range d.definitions {
			ingestor, ok := def.(*ast.CreateIngestor)
			if !ok || ingestor.Source.Mode != "" || !model.NeedsPartitionedWindow(all, def) {
				continue
			}
			expanded := model.Expand(all, def).(*ast.CreateIngestor).Source
			ingestor.Source.Mode, ingestor.Source.MaxParallel = expanded.Mode, expanded.MaxParallel
			filled[ingestor] = true
		}
	}
	return filled
}
