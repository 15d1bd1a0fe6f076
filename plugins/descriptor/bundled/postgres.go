// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// Postgres describes the PostgreSQL sink.
func Postgres() descriptor.Descriptor {
	return descriptor.Descriptor{
		Kind:     "postgres",
		Protocol: protocol,
		Client: withTLS(descriptor.Option{
			Name: "addr", Type: descriptor.TypeString, Required: true, Secret: true,
			Help: "postgres://user:password@host:port/database?sslmode=disable, or sslmode=verify-full",
		}),
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{
				{Name: "table", Type: descriptor.TypeString, Required: true, Help: "table, or schema.table"},
				{Name: "on_conflict", Type: descriptor.TypeString, OneOf: "update|nothing"},
				{Name: "conflict_columns", Type: descriptor.TypeString, Help: "JSON array of column names"},
			},
			AnyValues: true,
		},
	}
}
