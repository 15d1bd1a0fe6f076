// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// RabbitMQ describes the connector for RabbitMQ queues.
func RabbitMQ() descriptor.Descriptor {
	const text = descriptor.TypeString
	return descriptor.Descriptor{
		Kind:     "rabbitmq",
		Protocol: protocol,
		Builtin:  true,
		Rules:    rabbitMQRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: byAddr, Writes: []string{"queue"},
				Consumers: []descriptor.Consumer{consumer("queue")},
			},
		},
		Client: withTLS(addrOption("amqp://user:password@host:5672/vhost, or amqps://")),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				{Name: "queue", Type: text, Required: true},
				instancesOption,
			},
			Metadata: []descriptor.Column{descriptor.Headers},
			Position: []string{"message"},
			Modes:    []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential},
			Parallel: true,
		},
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{{Name: "queue", Type: text, Required: true}},
			Modes:   []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAck},
			Headers: true,
		},
	}
}
