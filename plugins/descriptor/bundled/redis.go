// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// Redis describes the connector for Redis streams and Pub/Sub.
func Redis() descriptor.Descriptor {
	const text = descriptor.TypeString
	return descriptor.Descriptor{
		Kind:     "redis",
		Protocol: protocol,
		Builtin:  true,
		Rules:    redisRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: byAddr, Writes: []string{"channel", "key"},
				Consumers: []descriptor.Consumer{consumer("key", descriptor.Group)},
			},
		},
		Client: withTLS(addrOption("redis://user:password@host:6379/database, or rediss://")),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				{Name: "channel", Type: text},
				{Name: "key", Type: text},
				{Name: "group", Type: text},
				instancesOption,
			},
			Metadata: []descriptor.Column{{Name: "id", Type: descriptor.ColumnString}},
			Position: []string{"message"},
			Modes:    []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckSequential},
			Quiesce:  []descriptor.Quiesce{descriptor.Suspend, descriptor.BufferOverflow, descriptor.Drop},
			Parallel: true,
		},
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{{Name: "channel", Type: text}, {Name: "key", Type: text}},
			Modes:   []descriptor.Mode{descriptor.Ack, descriptor.NoAck},
		},
	}
}
