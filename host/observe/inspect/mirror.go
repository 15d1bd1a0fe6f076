// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"cmp"
	"context"
	"fmt"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/marks"
)

// describeMirror describes a mirror from the observations of its ingestor and its emitters.
func (i *Inspector) describeMirror(
	ctx context.Context, d *registry.Domain, graph *model.Graph, mirror *ast.CreateMirror, format ast.Format,
) (_ control.Inspection, err error) {
	definitions := graph.Catalog()
	var source describe.Observation
	if ingestor, ok := mirrors.Ingestor(definitions, mirror.DefName()); ok {
		source, err = i.gather(ctx, d, describe.Query{Kind: ingestor.Kind, Name: ingestor.Name})
		if err != nil {
			return control.Inspection{}, err
		}
	}
	losses := marks.New(d, definitions)
	var tables []describe.MirroredTable
	for _, table := range mirrors.Tables(definitions, mirror.DefName()) {
		t := describe.MirroredTable{Table: table, Target: mirrors.TargetTableName(definitions, table)}
		last := definitions.Ref(table)
		if t.Target != "" {
			last.Kind = ident.KindEmitter // it inherits the mark of the table
			seen, err := i.gather(ctx, d, describe.Query{Kind: last.Kind, Name: last.Name})
			if err != nil {
				return control.Inspection{}, err
			}
			if seen.Emitter != nil {
				t.Problem = cmp.Or(seen.Emitter.TransientError, seen.Emitter.Detail)
			}
			if drift := seen.SinkDrift; t.Problem == "" && drift != nil && drift.Pending > 0 {
				t.Problem = fmt.Sprintf("the target rejects %d of the changes: %s", drift.Pending, drift.Reason)
			}
		}
		if report := losses.Report(last); report != nil {
			t.Incomplete = report.Text()
		}
		tables = append(tables, t)
	}
	return Render(describe.Mirror(mirror, source.Ingestor, tables), format), nil
}
