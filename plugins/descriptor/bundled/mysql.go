// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// MySQL describes the sink for MySQL and MariaDB, and the source that reads their binary log.
func MySQL() descriptor.Descriptor {
	return descriptor.Descriptor{
		Kind:     "mysql",
		Protocol: protocol,
		Builtin:  true,
		Traits: &descriptor.Traits{
			SystemName: "MySQL", Describes: true, Captures: true, Dates: true, Changes: descriptor.ChangesUpserted,
		},
		Client: withTLS(addrOption("mysql://user:password@host:port/database?sslmode=verify-full")),
		Source: &descriptor.Source{
			Options: []descriptor.Option{
				{Name: SnapshotOption, Type: descriptor.TypeBool, Help: "also read the existing rows"},
				{Name: TableOption, Type: descriptor.TypeString, Help: "what a SQL table with a key follows"},
				{Name: TablesOption, Type: descriptor.TypeString, Help: "set by the SQL compiler"},
			},
			Metadata: []descriptor.Column{
				{Name: "commit_time", Type: descriptor.ColumnDatetime},
				{Name: "sequence", Type: descriptor.ColumnI64},
			},
			Position:  []string{"sequence"},
			Modes:     []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential},
			EventTime: "commit_time",
			Sequence:  "sequence",
		},
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{
				{Name: "table", Type: descriptor.TypeString, Required: true, Help: "table, or database.table"},
				upsertOption, keyOption, createOption,
			},
			AnyValues: true,
		},
	}
}
