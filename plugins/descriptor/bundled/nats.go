// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// NATS describes the connector for core NATS and JetStream.
func NATS() descriptor.Descriptor {
	const text = descriptor.TypeString
	return descriptor.Descriptor{
		Kind:     "nats",
		Protocol: protocol,
		Builtin:  true,
		Rules:    natsRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: byAddr, Writes: []string{"subject"},
				Consumers: []descriptor.Consumer{consumer("queue_group", "subject"), consumer("stream", "consumer")},
			},
		},
		Client: withTLS(addrOption("nats://user:password@host:4222, or tls://")),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				{Name: "subject", Type: text},
				{Name: "queue_group", Type: text},
				{Name: "stream", Type: text},
				{Name: "consumer", Type: text},
				instancesOption,
			},
			Metadata: []descriptor.Column{{Name: "subject", Type: descriptor.ColumnString}, descriptor.Headers},
			Position: []string{"message"},
			Modes:    []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckSequential},
			Quiesce:  []descriptor.Quiesce{descriptor.Suspend, descriptor.BufferOverflow, descriptor.Drop},
			Parallel: true,
		},
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{{Name: "subject", Type: text, Required: true}},
			Modes:   []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAck},
			Headers: true,
		},
	}
}
