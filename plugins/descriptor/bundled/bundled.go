// SPDX-License-Identifier: Apache-2.0

// Package bundled holds the descriptors of the network connectors that come with Nervix. They are
// separate from the drivers so that programs can be validated without them. It is not a public API.
package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// Program is the name of the executable that serves the kinds of Drivers. It is installed beside
// nervixd and takes the kind as its argument.
const Program = "nervix-connectors"

// Drivers returns the descriptors of the kinds that Program serves.
func Drivers() []descriptor.Descriptor {
	return []descriptor.Descriptor{
		Kafka(), HTTP(), Postgres(), MySQL(), Prometheus(), S3(), NATS(), MQTT(), Redis(), RabbitMQ(), ClickHouse(),
	}
}

var protocol = descriptor.Range{Min: 1, Max: 1}

// The keys of the TLS files that most clients accept.
const (
	TLSCAFile   = "tls_ca_file"
	TLSCertFile = "tls_cert_file"
	TLSKeyFile  = "tls_key_file"
)

// addrOption returns the required URL of a server. It is secret because it may hold a password.
func addrOption(help string) descriptor.Option {
	return descriptor.Option{Name: "addr", Type: descriptor.TypeString, Required: true, Secret: true, Help: help}
}

// instancesOption is the number of instances of a parallel source.
var instancesOption = descriptor.Option{Name: descriptor.Instances, Type: descriptor.TypeUint, Default: "1", Min: 1, Max: 64}

// The options of sinks that write to a table. The host sets the first two for descriptor.ChangesUpserted.
var (
	upsertOption = descriptor.Option{Name: "on_conflict", Type: descriptor.TypeString, OneOf: "update"}
	keyOption    = descriptor.Option{
		Name: "conflict_columns", Type: descriptor.TypeString, Help: "JSON array of column names",
	}
	createOption = descriptor.Option{
		Name: descriptor.CreateIfMissing, Type: descriptor.TypeBool, Help: "create the table, and add missing columns",
	}
)

// commitOptions appends the options of COMMIT EACH .. MAX SIZE.
func commitOptions(options ...descriptor.Option) []descriptor.Option {
	return append(options,
		descriptor.Option{Name: descriptor.CommitEach, Type: descriptor.TypeDuration, Default: "10s"},
		descriptor.Option{
			Name: descriptor.CommitMaxSize, Type: descriptor.TypeUint, Default: "67108864", Min: 1, Max: 1 << 30, Unit: "bytes",
		},
	)
}

// withTLS appends the options for TLS files.
func withTLS(options ...descriptor.Option) []descriptor.Option {
	return append(options,
		descriptor.Option{Name: TLSCAFile, Type: descriptor.TypePath, Help: "PEM file of trusted authorities, on the node"},
		descriptor.Option{Name: TLSCertFile, Type: descriptor.TypePath, Help: "PEM file of the client certificate"},
		descriptor.Option{Name: TLSKeyFile, Type: descriptor.TypePath, Help: "PEM file of the client key"},
	)
}

// DeletedValue marks the deletes that the PostgreSQL and Kafka sinks apply.
const DeletedValue = descriptor.DeletedValue

// The values of Places.Server and Places.Writes that several connectors have.
var (
	byAddr  = []string{"addr"}
	byTable = []string{descriptor.TableOption}
)

func consumer(keys ...string) descriptor.Consumer { return descriptor.Consumer{Keys: keys} }
