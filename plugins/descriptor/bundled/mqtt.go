// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// MQTT describes the connector for MQTT 5.
func MQTT() descriptor.Descriptor {
	const text = descriptor.TypeString
	return descriptor.Descriptor{
		Kind:     "mqtt",
		Protocol: protocol,
		Builtin:  true,
		Rules:    mqttRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: byAddr, Writes: []string{"topic"},
				Consumers: []descriptor.Consumer{consumer("client_id"), {Keys: []string{"topic"}, Prefix: "$share/"}},
			},
			RestoreWarning: "misses the messages that were acknowledged after the backup; without 'client_id', it " +
				"starts a new session in another cluster or domain, and also misses those that wait in the old one",
		},
		Client: withTLS(
			addrOption("mqtt://user:password@host:1883, or mqtts://"),
			descriptor.Option{Name: "client_id", Type: text},
		),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				{Name: "topic", Type: text, Required: true},
				instancesOption,
				{Name: "session", Type: text, OneOf: "clean|persistent"},
				{Name: "qos", Type: text, OneOf: "0|1"},
			},
			Metadata: []descriptor.Column{{Name: "topic", Type: descriptor.ColumnString}},
			Position: []string{"message"},
			Modes: []descriptor.Mode{
				descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckParallel, descriptor.NoAckSequential,
			},
			Quiesce:  []descriptor.Quiesce{descriptor.Suspend, descriptor.BufferOverflow, descriptor.Drop},
			Parallel: true,
		},
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{
				{Name: "topic", Type: text, Required: true},
				{Name: "qos", Type: text, Default: "1", OneOf: "0|1|2"},
			},
			Modes: []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAck},
		},
	}
}
