// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/internal/daemon"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// sourceDescriber returns the means by which a script learns the columns of LIKE SOURCE and of mirrors before its
// node is open. It asks each source once, because a script is compiled several times.
func (o Options) sourceDescriber(log *slog.Logger) infer.Describer {
	type answer struct {
		catalog descriptor.Catalog
		err     error
	}
	answers := map[string]answer{}
	node := daemon.Options{
		Data: o.Data, Secrets: o.Secrets, Connectors: o.Connectors, FileRoot: o.FileRoot, Log: o.nodeLog(log),
		BuiltIn: builtin.Set{Processes: true, Streams: o.piped},
	}
	return func(q infer.Query) (descriptor.Catalog, error) {
		key := fmt.Sprintf("%q", q)
		a, known := answers[key]
		if !known {
			ctx, cancel := osclock.WithTimeout(context.Background(), 30*time.Second)
			defer cancel()
			a.catalog, a.err = daemon.DescribeSource(ctx, node, q)
			answers[key] = a
		}
		return a.catalog, a.err
	}
}
