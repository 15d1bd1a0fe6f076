// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// MySQL describes the sink for MySQL and MariaDB, and the source that reads their binary log.
func MySQL() descriptor.Descriptor {
	return descriptor.Descriptor{
		Kind:     "mysql",
		Protocol: protocol,
		Builtin:  true,
		Rules:    mysqlRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: byAddr, Writes: byTable,
			},
			SystemName: "MySQL", Describes: true, Captures: true, Dates: true, Changes: descriptor.ChangesUpserted,
			PendingCopies: true,
			FencesWrites:  true,
			NestedValues:  true,
			Checksums:     true,
			SwapsTables:   true,
			WorkTables:    true,
		},
		Client: withTLS(addrOption("mysql://user:password@host:port/database?sslmode=verify-full")),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				{Name: descriptor.SnapshotOption, Type: descriptor.TypeBool, Help: "also read the existing rows"},
				{Name: descriptor.TableOption, Type: descriptor.TypeString, Help: "what a SQL table with a key follows"},
				{Name: descriptor.TablesOption, Type: descriptor.TypeString, Help: "set by the SQL compiler"},
			},
			Metadata: []descriptor.Column{
				{Name: "commit_time", Type: descriptor.ColumnDatetime},
				{Name: "sequence", Type: descriptor.ColumnI64},
			},
			Position:  []string{"transaction"},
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

func mysqlRules() *descriptor.Rules {
	return &descriptor.Rules{
		Client: sslmodeRules(
			valid("addr", condition{Pattern: `(mysql|mariadb)://.*`, Format: descriptor.FormatURL}, "'addr' is not a MySQL URL",
				"write 'mysql://user:password@host:3306/database'; percent-encode the password"),
		),
		Source: []rule{{
			Key: descriptor.TableOption, When: all(set(descriptor.TableOption)),
			Message: "TABLE needs a SQL table with a PRIMARY KEY",
			Hint:    "write CREATE TABLE name (LIKE SOURCE) FROM MYSQL ...",
		}},
		Sink: []rule{{
			Key: "on_conflict", When: all(set("on_conflict"), unset("conflict_columns")),
			Message: "'on_conflict' needs the columns that identify a row",
			Hint:    `set 'conflict_columns' to the columns of a unique index, such as '["id"]'`,
		}},
	}
}
