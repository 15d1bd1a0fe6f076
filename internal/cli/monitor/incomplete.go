// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/internal/cli/remote"
)

// incomplete is an incomplete table, view or emitter.
type incomplete struct {
	Domain ident.Domain `json:"domain"`
	loss.Report
}

// findIncomplete inspects the given domain, or all that the user may read. After an error it continues
// with the other domains.
func findIncomplete(ctx context.Context, c remote.Catalog, only ident.Domain) (found []incomplete, failure error) {
	var domains []remote.Entry
	if err := c.AskBriefly(ctx, "", &ast.ListDomains{}, &domains); err != nil {
		return nil, err
	}
	for _, d := range domains {
		if d.Incomplete == 0 || only != "" && d.Name != only {
			continue
		}
		var described struct{ Incomplete []loss.Report }
		if err := c.AskBriefly(ctx, d.Name, &ast.DescribeDomain{Format: ast.FormatJSON}, &described); err != nil {
			failure = fmt.Errorf("domain %s has incomplete objects, but cannot be inspected: %w", d.Name, err)
		}
		for _, report := range described.Incomplete {
			found = append(found, incomplete{d.Name, report})
		}
	}
	return found, failure
}

func incompleteTable(w io.Writer, list []incomplete) {
	if len(list) > 0 {
		fmt.Fprint(w, "\nDOMAIN\tOBJECT\tSTATE\n")
	}
	for _, one := range list {
		fmt.Fprintf(w, "%s\t%s %s\tincomplete: %s\n", one.Domain, strings.ToLower(one.Kind), one.Name, plain.Line(one.Text()))
	}
}
