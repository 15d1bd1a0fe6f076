// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// StoragePrefix precedes the keys of the S3 client of TO ICEBERG ON S3, which the host adds to the
// CONFIG of the catalog's client.
const StoragePrefix = "s3."

// Iceberg describes the sink that writes to a table of an Iceberg REST catalog.
func Iceberg() descriptor.Descriptor {
	const text = descriptor.TypeString
	client := withTLS(
		descriptor.Option{Name: "uri", Type: text, Required: true, Help: "URL of the catalog"},
		descriptor.Option{Name: "warehouse", Type: text},
		descriptor.Option{Name: "token", Type: text, Secret: true, Help: "bearer token"},
		descriptor.Option{Name: "oauth_client_id", Type: text, Help: "log in with OAuth client credentials"},
		descriptor.Option{Name: "oauth_client_secret", Type: text, Secret: true},
		descriptor.Option{Name: "oauth_token_url", Type: text, Help: "without it, the catalog's /v1/oauth/tokens"},
		descriptor.Option{Name: "oauth_scope", Type: text, Help: "without it, catalog"},
		descriptor.Option{
			Name: "vended_credentials", Type: descriptor.TypeBool,
			Help: "reach the table's files with the keys that the catalog provides",
		},
		descriptor.Option{Name: "prefix", Type: text, Help: "path prefix of the catalog's resources"},
		descriptor.Option{
			Name: "sigv4", Type: descriptor.TypeBool, Default: "false",
			Help: "sign catalog requests with the credentials of the S3 client",
		},
	)
	for _, o := range S3().Client {
		o.Name = StoragePrefix + o.Name
		client = append(client, o)
	}
	return descriptor.Descriptor{
		Kind:     "iceberg_rest",
		Protocol: protocol,
		Builtin:  true,
		Rules:    icebergRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: []string{"uri", "warehouse", "prefix"}, Writes: byTable,
			},
			Changes: descriptor.ChangesUpserted, SystemName: "Iceberg", Dates: true, StorageKind: "s3",
			NestedValues: true, Checksums: true,
		},
		Client:      client,
		Environment: AWSEnvironment(),
		Sink: &descriptor.Sink{
			Options: commitOptions(
				descriptor.Option{Name: "table", Type: text, Required: true, Help: "namespace.table"},
				descriptor.Option{Name: "location", Type: text, Help: "s3://bucket/path of the table"},
				upsertOption, keyOption, createOption,
			),
			AnyValues: true,
			Tokens:    true,
		},
	}
}
