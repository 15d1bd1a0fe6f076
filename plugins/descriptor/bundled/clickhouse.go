// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// ClickHouse describes the sink that inserts into a table over HTTP.
func ClickHouse() descriptor.Descriptor {
	return descriptor.Descriptor{
		Kind:     "clickhouse",
		Protocol: protocol,
		Builtin:  true,
		Rules:    clickHouseRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: byAddr, Writes: byTable,
			},
			SystemName: "ClickHouse", Dates: true, Changes: descriptor.ChangesUpserted, FlushMillis: 1000,
			NestedValues: true, Checksums: true, SwapsTables: true, FixedKeyNames: true,
		},
		Client: withTLS(
			addrOption("https://user:password@host:port/database"),
			descriptor.Option{
				Name: descriptor.TimeoutMS, Type: descriptor.TypeUint, Default: "30000", Min: 1, Max: 3_600_000,
				Unit: "milliseconds",
			},
		),
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{
				{Name: "table", Type: descriptor.TypeString, Required: true, Help: "table, or database.table"},
				upsertOption, keyOption, createOption,
			},
			AnyValues: true,
		},
	}
}

func clickHouseRules() *descriptor.Rules {
	return &descriptor.Rules{
		Client: withoutTLS(condition{Key: "addr", Part: descriptor.PartScheme, Pattern: "http"}, "http://", "https://",
			valid("addr", condition{Pattern: `https?://[^?#]*`, Format: descriptor.FormatURL},
				"'addr' is not the URL of ClickHouse's HTTP interface",
				"write 'https://user:password@host:8443/database' without parameters; percent-encode the password")),
	}
}
