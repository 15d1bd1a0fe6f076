// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// ModePrefix is a broker's own name for a guarantee. It stands between MODE and the mode of a sink.
type ModePrefix string

// The prefixes. QOS0 is written without the NO_ACK that it implies; the others take a windowed mode.
const (
	JetStream ModePrefix = "JETSTREAM"
	QOS0      ModePrefix = "QOS 0"
	QOS1      ModePrefix = "QOS 1"
	QOS2      ModePrefix = "QOS 2"
)

// ModePrefixes lists all prefixes. It must not be modified.
var ModePrefixes = []ModePrefix{JetStream, QOS0, QOS1, QOS2}

// The forms accept the modes of all their variants. Package model checks which variant has which.
var (
	brokerQuiesce   = []descriptor.Quiesce{descriptor.Suspend, descriptor.BufferOverflow, descriptor.Drop}
	brokerModes     = []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckSequential}
	brokerSinkModes = []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAck}
)

var natsForm = ShortForm{
	Type: ClientNATS,
	Source: ShortSide{
		Phrases: []Phrase{
			{OneOf: []Phrase{
				{Words: "SUBJECT", Operand: External, Key: "subject", Then: []Phrase{external("QUEUE GROUP", "queue_group")}},
				{Words: "STREAM", Operand: External, Key: "stream", Then: []Phrase{external("CONSUMER", "consumer")}},
			}},
			instancesPhrase,
		},
		Modes:   brokerModes,
		Quiesce: brokerQuiesce,
	},
	Sink: ShortSide{
		Phrases: []Phrase{external("SUBJECT", "subject")}, Modes: brokerSinkModes, ModePrefixes: []ModePrefix{JetStream},
	},
	Descriptor: new(bundled.NATS()),
}

var mqttForm = ShortForm{
	Type: ClientMQTT,
	Source: ShortSide{
		Phrases: []Phrase{
			topicPhrase,
			instancesPhrase,
			{
				Words: "SESSION", Key: "session", Optional: true,
				Default: stringLiteral("persistent"), NoAckDefault: stringLiteral("clean"),
				OneOf: []Phrase{
					{Words: "CLEAN", Operand: Fixed, Key: "session", Constant: stringLiteral("clean")},
					{Words: "PERSISTENT", Operand: Fixed, Key: "session", Constant: stringLiteral("persistent")},
				},
			},
			{Words: "QOS", Operand: Number, Key: "qos", Optional: true, Default: intLiteral(1), NoAckDefault: intLiteral(0)},
		},
		Modes:   SourceModes,
		Quiesce: brokerQuiesce,
	},
	Sink:       ShortSide{Phrases: []Phrase{topicPhrase}, Modes: brokerSinkModes, ModePrefixes: []ModePrefix{QOS1, QOS0, QOS2}},
	Descriptor: new(bundled.MQTT()),
}

var pubSubPhrase = Phrase{Words: "PUBSUB", Operand: ClientName, Then: []Phrase{external("CHANNEL", "channel")}}

var redisForm = ShortForm{
	Type: ClientRedis,
	Source: ShortSide{
		LateClient: true,
		Phrases: []Phrase{{OneOf: []Phrase{
			pubSubPhrase,
			{Words: "STREAM", Operand: ClientName, Then: []Phrase{external("KEY", "key"), external("GROUP", "group")}},
		}}},
		Modes:   brokerModes,
		Quiesce: brokerQuiesce,
	},
	Sink: ShortSide{
		LateClient: true,
		Phrases: []Phrase{{OneOf: []Phrase{
			pubSubPhrase,
			{Words: "STREAM", Operand: ClientName, Then: []Phrase{external("KEY", "key")}},
		}}},
		Modes: []descriptor.Mode{descriptor.Ack, descriptor.NoAck},
	},
	Descriptor: new(bundled.Redis()),
	Pooled:     true,
}

var rabbitMQForm = ShortForm{
	Type: ClientRabbitMQ,
	Source: ShortSide{
		Phrases: []Phrase{external("QUEUE", "queue"), instancesPhrase},
		Modes:   []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential},
	},
	Sink:       ShortSide{Phrases: []Phrase{external("QUEUE", "queue")}, Modes: brokerSinkModes},
	Descriptor: new(bundled.RabbitMQ()),
}
