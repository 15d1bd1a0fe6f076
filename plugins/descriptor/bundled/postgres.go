// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// Postgres describes the PostgreSQL sink and the source for change data capture.
func Postgres() descriptor.Descriptor {
	return descriptor.Descriptor{
		Kind:     "postgres",
		Protocol: protocol,
		Builtin:  true,
		Rules:    postgresRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server:    byAddr,
				Writes:    byTable,
				Consumers: []descriptor.Consumer{consumer(descriptor.SlotOption)},
			},
			Reads:         "{publication}",
			WantsPaths:    true,
			SystemName:    "PostgreSQL",
			Describes:     true,
			Captures:      true,
			Dates:         true,
			NestedValues:  true,
			Checksums:     true,
			SwapsTables:   true,
			SlotCleanup:   "run SELECT pg_drop_replication_slot('{slot}')",
			PendingCopies: true,
			FencesWrites:  true,
			Changes:       descriptor.ChangesUpserted,
			RestoreWarning: "cannot move its replication slot back; unless it takes a new snapshot, as mirrors and " +
				"tables with SNAPSHOT do, changes that were acknowledged after the backup are skipped",
		},
		Client: withTLS(descriptor.Option{
			Name: "addr", Type: descriptor.TypeString, Required: true, Secret: true,
			Help: "postgres://user:password@host:port/database?sslmode=verify-full, verify-ca, require or disable",
		}),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				{Name: "slot", Type: descriptor.TypeString, Required: true, Help: "logical replication slot with pgoutput"},
				{Name: "publication", Type: descriptor.TypeString, Required: true},
				{Name: descriptor.SnapshotOption, Type: descriptor.TypeBool, Help: "also read the existing rows"},
				{Name: descriptor.TableOption, Type: descriptor.TypeString, Help: "what a SQL table with a key follows"},
				{Name: descriptor.TablesOption, Type: descriptor.TypeString, Help: "set by the SQL compiler"},
			},
			Metadata: []descriptor.Column{
				{Name: "lsn", Type: descriptor.ColumnI64},
				{Name: "commit_time", Type: descriptor.ColumnDatetime},
				{Name: "xid", Type: descriptor.ColumnI64},
				{Name: "sequence", Type: descriptor.ColumnI64},
				{Name: "unchanged", Type: descriptor.ColumnString + descriptor.Optional},
			},
			Position:  []string{"lsn", "change", "sequence"},
			Modes:     []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential},
			EventTime: "commit_time",
			Sequence:  "sequence",
		},
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{
				{Name: "table", Type: descriptor.TypeString, Required: true, Help: "table, or schema.table"},
				{Name: "on_conflict", Type: descriptor.TypeString, OneOf: "update|nothing"},
				{Name: "conflict_columns", Type: descriptor.TypeString, Help: "JSON array of column names"},
				createOption,
			},
			AnyValues: true,
			Tokens:    true,
		},
	}
}
