// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"

	"github.com/nervix-go/nervix/connectors/kafka/schemaregistry"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// describeTopic returns the newest schema of a topic's values. It asks only the schema registry.
func describeTopic(ctx context.Context, r sdk.DescribeRequest) (descriptor.Catalog, error) {
	topic := r.Options["topic"]
	format, err := schemaregistry.Latest(ctx, r.Client, r.Format, topic+"-value")
	table := descriptor.SourceTable{Name: topic, Layout: format.Layout, Message: format.Message}
	return descriptor.Catalog{Tables: []descriptor.SourceTable{table}}, err
}
