// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/scaffold"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/supervise"
)

func (n *Node) describeSource(ctx context.Context, q infer.Query) (descriptor.Catalog, error) {
	return describeWith(ctx, n.plugins, q)
}

// describeWith asks a connector for its tables, and gives their types the canonical spelling. If the
// connector sends samples, it infers a table from them.
func describeWith(ctx context.Context, connectors *supervise.Host, q infer.Query) (descriptor.Catalog, error) {
	found, err := connectors.Describe(ctx, q.Domain, q.Kind, q.Client, q.Options, q.Format)
	if err != nil {
		return found, err
	}
	if len(found.Samples) > 0 {
		return scaffold.InferSamples(scaffold.Format(q.Format), found.Samples)
	}
	for i, table := range found.Tables {
		found.Tables[i] = infer.WithCanonicalTypes(table)
	}
	return found, nil
}

// DescribeSource answers a query as a node with these options would, without opening one. The connector runs only
// during the call. o.Data may be empty.
func DescribeSource(ctx context.Context, o Options, q infer.Query) (descriptor.Catalog, error) {
	self, err := os.Executable()
	if err != nil {
		return descriptor.Catalog{}, err
	}
	secrets := new(supervise.Secrets)
	if o.Secrets != "" || o.Data != "" {
		secrets = supervise.NewSecrets(cmp.Or(o.Secrets, filepath.Join(o.Data, datadir.SecretsName)))
	}
	folder, log := cmp.Or(o.Connectors, filepath.Join(filepath.Dir(self), "connectors")), secrets.Logger(o.Log)
	installed, _ := supervise.Discover(folder) // the node reports the problems
	plugins := supervise.New(supervise.Options{
		Connectors: o.BuiltIn.Beside(installed, folder, log), FileRoot: o.FileRoot, Secrets: secrets, Log: log,
	})
	defer plugins.Close(ctx)
	return describeWith(ctx, plugins, q)
}
