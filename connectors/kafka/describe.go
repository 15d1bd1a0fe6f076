// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"encoding/hex"
	"strings"

	"github.com/nervix-go/nervix/connectors/kafka/schemaregistry"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// describeTopic returns the newest schema of a topic's values from the registry, or a sample of JSON.
func describeTopic(ctx context.Context, r sdk.DescribeRequest) (descriptor.Catalog, error) {
	if parts := strings.Split(r.Format, ":"); len(parts) == 3 {
		return describePrefix(ctx, r.Client, sdk.Format{Name: parts[0], Message: parts[2]}, parts[1])
	}
	if r.Format == "json" {
		return sampleTopic(ctx, r)
	}
	topic := r.Options["topic"]
	format, err := schemaregistry.Latest(ctx, r.Client, r.Format, topic+"-value")
	table := descriptor.SourceTable{Name: topic, Layout: format.Layout, Message: format.Message}
	return descriptor.Catalog{Tables: []descriptor.SourceTable{table}}, err
}

// describePrefix returns the layout of the records that start with a prefix, given in hexadecimal. If they cannot
// be read, Skipped has the reason. The host asks for it with the format "name:prefix:message" to replay dead letters.
func describePrefix(ctx context.Context, config map[string]string, format sdk.Format, prefix string) (descriptor.Catalog, error) {
	value, err := hex.DecodeString(prefix)
	if err != nil {
		return descriptor.Catalog{}, err
	}
	layout, problem, err := schemaregistry.LookUp(ctx, config, format, value)
	return descriptor.Catalog{Tables: []descriptor.SourceTable{{Layout: layout, Skipped: problem}}}, err
}
