// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// ShortForm defines a connector's own keywords: `FROM FILE c PATH 'x' FOLLOW` means
// `FROM PLUGIN c OPTIONS {'path' = 'x', 'follow' = TRUE}`.
type ShortForm struct {
	Type         ClientType
	Source, Sink ShortSide
	// Descriptor validates clients of this type when no node provides one. It is nil if the form
	// never takes a named client.
	Descriptor *descriptor.Descriptor
	// Parquet returns the descriptor that takes its place for PARQUET. It is nil if the form lacks that format.
	Parquet func() *descriptor.Descriptor
	// Inline is the client to use when none is named, or nil if a name is required. Without a
	// name, the first phrase loses its keywords too: `FROM FILE 'x'`.
	Inline *CreateClient
	// Pooled allows POOL SIZE in CREATE CLIENT.
	Pooled bool
}

// ShortSide is the short form of a source or sink.
type ShortSide struct {
	// Keyword follows FROM or TO. Empty means the form's Type.
	Keyword string
	// Phrases follow the name of the client, in this order.
	Phrases []Phrase
	// LateClient means that the name of the client is the operand of a phrase instead.
	LateClient bool
	// ModePrefixes are the words that a sink has after MODE. The first is the default.
	ModePrefixes []ModePrefix
	// Modes is empty if the form cannot be used on this side.
	Modes []descriptor.Mode
	// FixedMode means that MODE is neither written nor printed. The mode is the only one of Modes.
	FixedMode bool
	// Quiesce lists the ON QUIESCE modes of a source. None means SUSPEND.
	Quiesce []descriptor.Quiesce
	// Payload describes what follows the mode of a sink.
	Payload Payload
	// Hints explain misplaced keywords. A key may hold several, separated by spaces.
	Hints map[string]string
	// Mirror has the phrases of the side in CREATE MIRROR, or is nil if a mirror cannot have it.
	Mirror *ShortSide
}

// Payload describes how a sink describes its payloads.
type Payload uint8

// The payload rules.
const (
	Encoded       Payload = iota // ENCODE
	EncodedOrNone                // ENCODE or WITHOUT BODY
	NoPayload                    // neither
	AnyPayload                   // either or neither; the connector's descriptor decides
)

// Phrase is one clause of a short form: Words, the Operand, all of Then and one of OneOf.
type Phrase struct {
	Words   string
	Operand Operand
	// Key is the option that the operand sets or, for an Expression, the key of VALUES.
	Key      string
	Optional bool
	// Default is the value of an Optional phrase that is left out; nil for none.
	// NoAckDefault, if not nil, replaces it for a source under NO_ACK.
	Default, NoAckDefault *Literal
	// Constant is the value of a phrase whose Operand is Fixed.
	Constant    *Literal
	Then, OneOf []Phrase
	// Missing is the hint for a required phrase that is absent.
	Missing string
}

// Operand is the syntax that follows the keywords of a Phrase.
type Operand uint8

// The operands.
const (
	NoOperand   Operand = iota
	Fixed               // none; the option is set to Phrase.Constant
	Quoted              // a string
	External            // the name of something outside Nervix: a string, or a word whose case is kept
	Count               // a positive integer
	Interval            // a positive duration
	Columns             // strings in parentheses; the option is a JSON array
	Fields              // names of fields in parentheses; the option is a JSON array
	Expression          // an expression
	ValueMap            // the braces of VALUES
	Number              // an integer that may be 0
	ByteSize            // a size
	ClientName          // sets Connection.Client
	StorageName         // sets Connection.Storage
)

// SourceModes, SinkModes and QuiesceModes list all modes. They must not be modified.
var (
	SourceModes = []descriptor.Mode{
		descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckParallel, descriptor.NoAckSequential,
	}
	SinkModes    = []descriptor.Mode{descriptor.Ack, descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAck}
	QuiesceModes = []descriptor.Quiesce{
		descriptor.Suspend, descriptor.Buffer, descriptor.BufferOverflow, descriptor.Drop, descriptor.Reject,
	}
)

// The types of the connectors that have a short form and a name in code.
const (
	ClientFile       ClientType = "FILE"
	ClientKafka      ClientType = "KAFKA"
	ClientHTTP       ClientType = "HTTP"
	ClientPostgres   ClientType = "POSTGRES"
	ClientMySQL      ClientType = "MYSQL"
	ClientClickHouse ClientType = "CLICKHOUSE"
	ClientPrometheus ClientType = "PROMETHEUS"
	ClientS3         ClientType = "S3"
	ClientIceberg    ClientType = "ICEBERG_REST"
	ClientNATS       ClientType = "NATS"
	ClientMQTT       ClientType = "MQTT"
	ClientRedis      ClientType = "REDIS"
	ClientRabbitMQ   ClientType = "RABBITMQ"
	// ClientEndpoint is the form whose name is that of an endpoint rather than a client.
	ClientEndpoint ClientType = "ENDPOINT"
)

// PluginForm is the generic form. Its OPTIONS precede the phrases, which are printed among them. It must not be modified.
var PluginForm = ShortForm{
	Source: ShortSide{
		Phrases: []Phrase{snapshotPhrase, tablePhrase}, Modes: SourceModes, Quiesce: QuiesceModes, Mirror: &ShortSide{},
	},
	Sink: ShortSide{
		Phrases: []Phrase{createPhrase, valuesPhrase}, Modes: SinkModes, Payload: AnyPayload, Mirror: &ShortSide{},
	},
}

// ShortForms lists all short forms. It must not be modified.
var ShortForms = []ShortForm{
	{
		Type: ClientFile,
		Source: ShortSide{
			Phrases: []Phrase{pathPhrase, flag("WHOLE", "whole"), flag("FOLLOW", descriptor.Follow)},
			Modes:   []descriptor.Mode{descriptor.AckParallel},
			Hints: map[string]string{
				"FOLLOW":            "put FOLLOW directly after the path",
				"WHOLE":             "put WHOLE directly after the path, before FOLLOW",
				"NO_ACK SEQUENTIAL": "a file is read with MODE ACK PARALLEL MAX n",
			},
		},
		Sink: ShortSide{
			Phrases: []Phrase{pathPhrase, partitionPhrase, CommitPhrase},
			Modes:   []descriptor.Mode{descriptor.Ack},
		},
		Descriptor: fileRoot.Descriptor,
		Parquet:    func() *descriptor.Descriptor { return bundled.Parquet("file") },
		Inline:     fileRoot,
	},
	{Type: "STDIN", Source: ShortSide{Modes: standardStreams.Descriptor.Source.Modes}, Inline: standardStreams},
	{Type: "STDOUT", Sink: ShortSide{Modes: standardStreams.Descriptor.Sink.Modes}, Inline: standardStreams},
	{
		Type: ClientKafka,
		Source: ShortSide{
			Phrases: []Phrase{
				topicPhrase,
				{
					Words: "OFFSET BY",
					OneOf: []Phrase{{Words: "CONSUMER GROUP", Operand: External, Key: "group"}, {Words: "DOMAIN"}},
					Missing: "say who stores the offsets: OFFSET BY CONSUMER GROUP 'name' for Kafka, " +
						"or OFFSET BY DOMAIN for Nervix",
				},
				instancesPhrase,
			},
			Modes: bundled.Kafka().Source.Modes,
		},
		Sink: ShortSide{
			Phrases: []Phrase{topicPhrase, valuesPhrase},
			Modes:   bundled.Kafka().Sink.Modes,
			Hints: map[string]string{
				"KEY": "the key is set directly after the topic, with its name in quotes: VALUES {'key' = input.field}",
			},
		},
		Descriptor: new(bundled.Kafka()),
	},
	{
		Type: ClientHTTP,
		Source: ShortSide{
			Phrases: []Phrase{{
				Words: "EVERY", Operand: Interval, Key: descriptor.Every,
				Missing: "FROM HTTP polls the client's URL, as in EVERY 30s; to receive requests, use FROM ENDPOINT",
			}},
			Modes:     []descriptor.Mode{descriptor.NoAckParallel},
			FixedMode: true,
			Quiesce:   bundled.HTTP().Source.Quiesce,
			Hints:     map[string]string{"MODE ACK RETRY": "FROM HTTP has no MODE: the next poll replaces a failed one"},
		},
		Sink: ShortSide{
			Phrases: []Phrase{
				{Words: "METHOD", Operand: Expression, Key: "method", Optional: true, Default: stringLiteral("POST")},
				{Words: "PATH", Operand: Expression, Key: "path", Optional: true, Default: stringLiteral("/")},
			},
			Modes:   []descriptor.Mode{descriptor.Ack},
			Payload: EncodedOrNone,
			Hints:   map[string]string{"HEADER HEADERS": "set headers with INVOKE write_header('name', value), before FLUSH"},
		},
		Descriptor: new(bundled.HTTP()),
	},
	{
		Type:   ClientEndpoint,
		Source: ShortSide{Modes: endpointTerms.Source.Modes, Quiesce: endpointTerms.Source.Quiesce},
	},
	{
		Type: ClientPostgres,
		Source: ShortSide{
			Phrases: []Phrase{slotPhrase, publicationPhrase, snapshotPhrase, tablePhrase},
			Modes:   bundled.Postgres().Source.Modes,
			Mirror:  &ShortSide{Phrases: []Phrase{slotPhrase, publicationPhrase}},
		},
		Sink: ShortSide{
			Phrases: []Phrase{
				insertPhrase, createPhrase, valuesPhrase,
				{Words: "ON CONFLICT", Optional: true, Then: []Phrase{
					{Operand: Columns, Key: "conflict_columns", Optional: true},
					{Words: "DO", OneOf: []Phrase{
						{Words: "UPDATE", Operand: Fixed, Key: "on_conflict", Constant: stringLiteral("update")},
						{Words: "NOTHING", Operand: Fixed, Key: "on_conflict", Constant: stringLiteral("nothing")},
					}},
				}},
			},
			Modes:   []descriptor.Mode{descriptor.Ack},
			Payload: NoPayload,
			Mirror:  &ShortSide{},
			Hints: map[string]string{
				"ENCODE":              "a table takes columns, not an encoding: write VALUES {'column' = input.field}",
				"UPSERT MERGE UPDATE": "to upsert, write INSERT TO TABLE 'name' ON CONFLICT ('key') DO UPDATE",
			},
		},
		Descriptor: new(bundled.Postgres()),
		Pooled:     true,
	},
	prometheusForm, s3Form, icebergForm, natsForm, mqttForm, redisForm, rabbitMQForm, mysqlForm, clickHouseForm,
}

// The phrases that several forms have.
var (
	pathPhrase   = Phrase{Words: "PATH", Operand: Quoted, Key: descriptor.Path}
	topicPhrase  = Phrase{Words: "TOPIC", Operand: External, Key: "topic"}
	valuesPhrase = Phrase{Words: "VALUES", Operand: ValueMap, Optional: true}

	instancesPhrase = Phrase{
		Words: "INSTANCES", Operand: Count, Key: descriptor.Instances, Optional: true, Default: intLiteral(1),
	}
)

// external returns a required phrase that names something outside Nervix.
func external(words, key string) Phrase { return Phrase{Words: words, Operand: External, Key: key} }

func intLiteral(n uint64) *Literal {
	return &Literal{Kind: LiteralInt, Int: n, Text: strconv.FormatUint(n, 10)}
}

// flag returns an optional keyword that sets an option to TRUE.
func flag(word, key string) Phrase {
	return Phrase{Words: word, Operand: Fixed, Key: key, Optional: true, Constant: &Literal{Kind: LiteralBool, Bool: true}}
}

func stringLiteral(text string) *Literal { return &Literal{Kind: LiteralString, Text: text} }

var endpointTerms = new(bundled.Endpoint())

// fileRoot is a FILE client whose root is the node's file root.
var fileRoot = &CreateClient{Type: ClientFile, Descriptor: new(descriptor.File()), Config: Map{Entries: []MapEntry{
	{Key: Text{Value: descriptor.Root}, Value: stringLiteral(".")},
}}}

// standardStreams is a pipe client without a command. Its descriptor is the part of the pipe
// connector's that STDIN and STDOUT can use.
var standardStreams = &CreateClient{Type: "PIPE", Descriptor: &descriptor.Descriptor{
	Kind: "pipe",
	Source: &descriptor.Source{
		Metadata: []descriptor.Column{{Name: "line", Type: descriptor.ColumnI64}},
		Finite:   true,
		Modes:    []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckParallel},
	},
	Sink: &descriptor.Sink{Modes: []descriptor.Mode{descriptor.Ack, descriptor.NoAck}},
}}

// HasSourceOption reports whether the bundled connector of a type declares a source option. It is false
// for all other types, whose options may have the same names with other meanings.
func (t ClientType) HasSourceOption(name string) bool {
	d := t.Short().Descriptor
	return d != nil && d.Source != nil && descriptor.Find(d.Source.Options, name) != nil
}

// Traits returns the traits of the bundled connector of a type, or none.
func (t ClientType) Traits() descriptor.Traits {
	if d := t.Short().Descriptor; d != nil && d.Traits != nil {
		return *d.Traits
	}
	return descriptor.Traits{}
}

// Parquet returns a new descriptor that takes the place of the type's own for PARQUET, or nil.
func (t ClientType) Parquet() *descriptor.Descriptor {
	if describe := t.Short().Parquet; describe != nil {
		return describe()
	}
	return nil
}

// StoresByKey reports whether the sink of a bundled kind keeps a row until it gets a delete. Their stored
// descriptors have no traits, and all builds must agree on the result, so it must not change for any kind.
func StoresByKey(kind string) bool {
	return slices.Contains([]ClientType{ClientPostgres, ClientKafka, ClientMySQL, ClientClickHouse, ClientIceberg},
		ClientType(strings.ToUpper(kind)))
}

// TypeOfKind returns the type of the clients that a connector serves.
func TypeOfKind(kind string) ClientType { return ClientType(strings.ToUpper(bundled.ClientKind(kind))) }

// Short returns the short form of a type, or PluginForm if it has none.
func (t ClientType) Short() ShortForm {
	if t == ClientRows {
		return clientRowsForm
	}
	for _, form := range ShortForms {
		if form.Type == t {
			return form
		}
	}
	return PluginForm
}
