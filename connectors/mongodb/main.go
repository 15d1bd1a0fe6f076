// SPDX-License-Identifier: Apache-2.0

// Command mongodb is the connector for MongoDB. Its source follows the collections of a database through
// snapshots and a change stream, and its sink upserts documents. Both can be a side of a mirror.
//
// It uses only the public packages sdk, descriptor and rowsum, like a connector from outside this repository.
package main

import (
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const connectorKind = "mongodb"

// The keys of CONFIG and OPTIONS. The host sets the last two for an input with a key.
const (
	addrOption     = "addr"
	conflictOption = "on_conflict"
	keyOption      = "conflict_columns"
)

// otherKeyPattern matches descriptor.TablesOption if a column of a key has another name than _id.
const otherKeyPattern = `.*\{"name":"([^_]|_[^i]|_i[^d]|_id[^"])[^{}]*"key":true.*`

func main() { sdk.Serve(connector()) }

func connector() sdk.Connector {
	c := sdk.Connector{
		Descriptor: describeConnector(), Describe: describe, Checksum: checksum, Sink: func() sdk.Sink { return new(sink) },
	}
	return c.WithCapture(func() sdk.Reader { return new(reader) })
}

func describeConnector() descriptor.Descriptor {
	return descriptor.Descriptor{
		Kind:     connectorKind,
		Protocol: descriptor.Range{Min: 1, Max: 1},
		Client: []descriptor.Option{{
			Name: addrOption, Type: descriptor.TypeString, Required: true, Secret: true,
			Help: "mongodb://user:password@host:port/database?tls=true",
		}},
		Sink: &descriptor.Sink{
			AnyValues: true,
			Options: []descriptor.Option{
				{Name: descriptor.TableOption, Type: descriptor.TypeString, Required: true, Help: "the collection"},
				{Name: conflictOption, Type: descriptor.TypeString, OneOf: "update"},
				{Name: keyOption, Type: descriptor.TypeString, Help: "JSON array of the columns that make the _id"},
				{Name: descriptor.CreateIfMissing, Type: descriptor.TypeBool, Help: "create the collection"},
			},
		},
		Rules: &descriptor.Rules{Client: []descriptor.Rule{{
			Key: addrOption, Require: []descriptor.Condition{{Pattern: `mongodb(\+srv)?://[^/]+/[^/?]+(\?.*)?`}},
			Message: "'addr' is not a MongoDB URL with a database",
			Hint:    "write 'mongodb://user:password@host:27017/database'; percent-encode the password",
		}}, Source: []descriptor.Rule{{
			When:    []descriptor.Condition{{Key: descriptor.TablesOption, Pattern: otherKeyPattern}},
			Message: "the key of a MongoDB table must be _id, because a delete names only that",
			Hint:    "declare the column _id as the PRIMARY KEY, or write LIKE SOURCE",
		}}},
		Traits: &descriptor.Traits{
			SystemName: "MongoDB", Changes: descriptor.ChangesUpserted, Dates: true, NestedValues: true, Checksums: true,
			Places: &descriptor.Places{Server: []string{addrOption}, Writes: []string{descriptor.TableOption}},
		},
	}
}
