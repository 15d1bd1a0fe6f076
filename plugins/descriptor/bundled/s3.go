// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// S3 describes the connector that reads and writes the objects under a prefix of a bucket.
func S3() descriptor.Descriptor {
	const text, number = descriptor.TypeString, descriptor.TypeUint
	bucket := descriptor.Option{Name: "bucket", Type: text, Required: true}
	prefix := descriptor.Option{Name: "prefix", Type: text, Help: "the beginning of the keys, such as in/"}
	return descriptor.Descriptor{
		Kind:     "s3",
		Protocol: protocol,
		Builtin:  true,
		Rules:    s3Rules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: []string{"endpoint"}, Writes: []string{"bucket", "prefix"},
			},
			Replayable: true, Reads: "{bucket}/{prefix}**", FailsRun: true, ObjectStore: true, Describes: true,
		},
		Client: withTLS(
			descriptor.Option{Name: "endpoint", Type: text, Help: "URL of the service; without it, Amazon S3"},
			descriptor.Option{Name: "region", Type: text, Default: "us-east-1"},
			descriptor.Option{Name: "access_key_id", Type: text, Help: "without it, requests are anonymous"},
			descriptor.Option{Name: "secret_access_key", Type: text, Secret: true},
			descriptor.Option{Name: "session_token", Type: text, Secret: true},
			descriptor.Option{
				Name: NodeIdentity, Type: descriptor.TypeBool,
				Help: "use the node's own AWS identity: its environment, web identity, container or instance role",
			},
			descriptor.Option{Name: "role_arn", Type: text, Help: "a role to assume with the keys or the node's identity"},
			descriptor.Option{Name: "external_id", Type: text, Secret: true, Help: "if the role's trust policy asks for one"},
			descriptor.Option{Name: "sts_endpoint", Type: text, Help: "URL at which role_arn is assumed; without it, Amazon"},
			descriptor.Option{Name: "path_style_access", Type: descriptor.TypeBool, Default: "false"},
			descriptor.Option{
				Name: "list_interval_ms", Type: number, Default: "5000", Min: 10, Max: 3_600_000, Unit: "milliseconds",
				Help: "time between listings under FOLLOW",
			},
			descriptor.Option{
				Name: descriptor.TimeoutMS, Type: number, Default: "60000", Min: 1, Max: 3_600_000, Unit: "milliseconds",
			},
			descriptor.MaxLineBytes,
		),
		Environment: AWSEnvironment(),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				bucket, prefix,
				{Name: descriptor.Follow, Type: descriptor.TypeBool, Default: "false", Help: "wait for new objects"},
			},
			Metadata: []descriptor.Column{
				{Name: "key", Type: descriptor.ColumnString},
				{Name: "line", Type: descriptor.ColumnI64},
				{Name: "offset", Type: descriptor.ColumnI64},
			},
			Position: []string{"offset", "line"},
			Sequence: "offset",
			Modes:    []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential},
			Finite:   true,
		},
		Sink: &descriptor.Sink{
			Options: append(commitOptions(bucket, prefix), descriptor.PartitionOptions()...),
			Lines:   true,
			Tokens:  true,
		},
	}
}
