// SPDX-License-Identifier: Apache-2.0

package bundled

import "github.com/nervix-go/nervix/plugins/descriptor"

// Kafka describes the Kafka connector.
func Kafka() descriptor.Descriptor {
	const text, number, path = descriptor.TypeString, descriptor.TypeUint, descriptor.TypePath
	topic := descriptor.Option{Name: "topic", Type: text, Required: true}
	return descriptor.Descriptor{
		Kind:     "kafka",
		Protocol: protocol,
		Builtin:  true,
		Rules:    kafkaRules(),
		Traits: &descriptor.Traits{
			Places: &descriptor.Places{
				Server: []string{"bootstrap.servers"}, Writes: []string{"topic"},
				Consumers: []descriptor.Consumer{consumer(descriptor.Group, "topic")},
			},
			Describes:    true,
			Bounded:      true,
			KeyedRecords: true,
			Replayable:   true, Handover: true, Reads: "{topic}", BuffersRecords: true,
			LingerKey: "linger.ms", BatchBytesKey: "batch.size", Changes: descriptor.ChangesKeyed,
		},
		Client: append([]descriptor.Option{
			{Name: "bootstrap.servers", Type: text, Required: true, Help: "host:port of brokers, separated by commas"},
			{Name: "client.id", Type: text, Default: "nervix"},
			{Name: "security.protocol", Type: text, Default: "PLAINTEXT", OneOf: "PLAINTEXT|SSL|SASL_PLAINTEXT|SASL_SSL"},
			{Name: "sasl.mechanism", Type: text, OneOf: "PLAIN|SCRAM-SHA-256|SCRAM-SHA-512|OAUTHBEARER|AWS_MSK_IAM"},
			{Name: "sasl.username", Type: text},
			{Name: "sasl.password", Type: text, Secret: true},
			{Name: "ssl.ca.location", Type: path},
			{Name: "ssl.certificate.location", Type: path},
			{Name: "ssl.key.location", Type: path},
			{Name: "session.timeout.ms", Type: number, Default: "45000", Min: 100, Max: 3_600_000, Unit: "milliseconds"},
			{Name: "message.max.bytes", Type: number, Default: "1048588", Min: 1024, Max: 63 << 20, Unit: "bytes"},
			{Name: "schema.registry.url", Type: text, Secret: true, Help: "may include user:password@"},
			{Name: "auto.offset.reset", Type: text, Default: "earliest", OneOf: "earliest|latest"},
			{Name: "isolation.level", Type: text, Default: "read_committed", OneOf: "read_committed|read_uncommitted"},
			{Name: "compression.type", Type: text, Default: "none", OneOf: "none|gzip|snappy|lz4|zstd"},
			{Name: "auto.register.schemas", Type: descriptor.TypeBool, Default: "false"},
			{Name: "tombstones", Type: text, Default: "skip", OneOf: "skip|error"},
			{Name: "basic.auth.user.info", Type: text, Secret: true, Help: "user:password for the schema registry"},
			{Name: "sasl.oauthbearer.token.endpoint.url", Type: text},
			{Name: "sasl.oauthbearer.client.id", Type: text},
			{Name: "sasl.oauthbearer.client.secret", Type: text, Secret: true},
			{Name: "sasl.oauthbearer.scope", Type: text},
			{Name: "sasl.oauthbearer.extensions", Type: text, Help: "name=value pairs, separated by commas"},
			{Name: "access_key_id", Type: text},
			{Name: "secret_access_key", Type: text, Secret: true},
			{Name: "session_token", Type: text, Secret: true},
			{Name: NodeIdentity, Type: descriptor.TypeBool, Help: "log in to MSK with the node's own AWS identity"},
			{Name: "role_arn", Type: text, Help: "a role to assume with the keys or the node's identity"},
			{Name: "external_id", Type: text, Secret: true},
			{Name: "region", Type: text, Help: "of role_arn, and of MSK brokers with a custom domain"},
			{Name: "auto.commit.interval.ms", Type: number, Default: "250", Max: 3_600_000, Unit: "milliseconds"},
			{Name: "heartbeat.interval.ms", Type: number, Min: 10, Max: 3_600_000, Unit: "milliseconds"},
			{Name: "fetch.min.bytes", Type: number, Min: 1, Max: 4 << 20, Unit: "bytes"},
			{Name: "fetch.max.bytes", Type: number, Min: 1024, Max: 1<<31 - 1, Unit: "bytes"},
			{Name: "max.partition.fetch.bytes", Type: number, Min: 1024, Max: 1<<31 - 1, Unit: "bytes"},
			{Name: "fetch.max.wait.ms", Type: number, Min: 10, Max: 60_000, Unit: "milliseconds"},
			{Name: "max.request.size", Type: number, Min: 1024, Max: 63 << 20, Unit: "bytes"},
			{Name: "connections.max.idle.ms", Type: number, Min: 1000, Max: 900_000, Unit: "milliseconds"},
			{Name: "client.rack", Type: text},
			{Name: "linger.ms", Type: number, Max: 900_000, Unit: "milliseconds"},
			{Name: "batch.size", Type: number, Min: 1, Max: 1<<31 - 1, Unit: "bytes"},
			{Name: "bearer.auth.credentials.source", Type: text, OneOf: "STATIC_TOKEN|OAUTHBEARER|SASL_OAUTHBEARER_INHERIT"},
			{Name: "bearer.auth.token", Type: text, Secret: true, Help: "a token for the schema registry"},
			{Name: "bearer.auth.issuer.endpoint.url", Type: text},
			{Name: "bearer.auth.client.id", Type: text},
			{Name: "bearer.auth.client.secret", Type: text, Secret: true},
			{Name: "bearer.auth.scope", Type: text},
			{Name: "bearer.auth.logical.cluster", Type: text},
			{Name: "bearer.auth.identity.pool.id", Type: text},
		}, kafkaIgnoredKeys()...),
		Environment: AWSEnvironment(),
		Source: &descriptor.Source{
			Blocking: true,
			Options: []descriptor.Option{
				topic,
				{Name: "group", Type: text, Help: "the consumer group; without it, the domain stores the offsets"},
				{Name: descriptor.Instances, Type: number, Default: "1", Min: 1, Max: 64},
				{Name: descriptor.UpsertsOption, Type: descriptor.TypeBool, Help: "set by the SQL compiler"},
				{Name: descriptor.BoundedOption, Type: descriptor.TypeBool, Help: "set by ad-hoc queries"},
			},
			Metadata: []descriptor.Column{
				{Name: "topic", Type: descriptor.ColumnString},
				{Name: "partition", Type: descriptor.ColumnI32},
				{Name: "offset", Type: descriptor.ColumnI64},
				{Name: "key", Type: descriptor.ColumnString + descriptor.Optional},
				{Name: "timestamp", Type: descriptor.ColumnDatetime},
				descriptor.Headers,
				{Name: descriptor.ValuePrefix, Type: descriptor.ColumnBytes},
				{Name: descriptor.CleanupPolicy, Type: descriptor.ColumnString},
			},
			Position:  []string{"offset"},
			Modes:     []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAckParallel},
			EventTime: "timestamp",
			Sequence:  "offset",
			Parallel:  true,
		},
		Sink: &descriptor.Sink{
			Options: []descriptor.Option{topic},
			Modes:   []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential, descriptor.NoAck},
			Values:  []descriptor.Column{{Name: "key", Type: descriptor.ColumnString + descriptor.Optional}},
			Headers: true,
			Tokens:  true,
		},
	}
}

// kafkaIgnoredKeys returns the keys of other clients that are accepted, so that a provider's sample
// configuration works, but that tune what Nervix decides itself.
func kafkaIgnoredKeys() []descriptor.Option {
	options := []descriptor.Option{
		{Name: "acks", Type: descriptor.TypeString, OneOf: "all|-1"},
		{Name: "enable.idempotence", Type: descriptor.TypeBool, Help: "emitters are always idempotent"},
		{Name: "sasl.oauthbearer.method", Type: descriptor.TypeString, OneOf: "oidc"},
		{Name: "basic.auth.credentials.source", Type: descriptor.TypeString, OneOf: "USER_INFO"},
		{Name: "client.dns.lookup", Type: descriptor.TypeString, OneOf: "use_all_dns_ips"},
		{Name: "ssl.endpoint.identification.algorithm", Type: descriptor.TypeString, OneOf: "https"},
		{Name: "socket.keepalive.enable", Type: descriptor.TypeBool},
	}
	for _, group := range kafkaTuningKeys {
		for _, name := range group.keys {
			options = append(options, descriptor.Option{Name: name, Type: descriptor.TypeUint, Help: "has no effect"})
		}
	}
	return options
}

// kafkaTuningKeys lists the numeric keys that have no effect, with what decides in their place.
var kafkaTuningKeys = []struct {
	keys    []string
	instead string
}{
	{
		[]string{"buffer.memory", "max.in.flight.requests.per.connection", "max.poll.records"},
		"MODE ACK PARALLEL MAX bounds the records in flight",
	},
	{
		[]string{"retries", "retry.backoff.ms", "request.timeout.ms", "delivery.timeout.ms"},
		"requests are retried until they succeed; an emitter's ACK TIMEOUT bounds each attempt",
	},
	{[]string{"metadata.max.age.ms", "metadata.max.idle.ms"}, "metadata is refreshed every 10 seconds"},
	{[]string{"max.poll.interval.ms"}, "an ingestor stays in its group under backpressure"},
}

// kafkaWarnings returns the rules for keys that are accepted but will not do what they say.
func kafkaWarnings() (rules []rule) {
	warn := func(key, problem, hint string, when ...condition) {
		rules = append(rules, rule{Key: key, When: when, Warning: true, Message: "'" + key + "' " + problem, Hint: hint})
	}
	for _, group := range kafkaTuningKeys {
		for _, key := range group.keys {
			warn(key, "has no effect", group.instead)
		}
	}
	warn("enable.idempotence", "has no effect", "emitters are always idempotent", matches("enable.idempotence", "(?i:false)"))
	for _, login := range []struct {
		mechanism string
		keys      []string
	}{
		{"OAUTHBEARER", []string{"sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.client.id"}},
		{"AWS_MSK_IAM", []string{"access_key_id", NodeIdentity, "role_arn"}},
	} {
		for _, key := range login.keys {
			warn(key, "is used only with "+login.mechanism, "set 'sasl.mechanism' to '"+login.mechanism+"', or remove the key",
				differs("sasl.mechanism", login.mechanism))
		}
	}
	return rules
}

// registryBearerRules returns the rules for logging in to the schema registry with a token.
func registryBearerRules() []rule {
	const source = "bearer.auth.credentials.source"
	rules := []rule{
		httpURL("bearer.auth.issuer.endpoint.url"),
		valid(source, unset("basic.auth.user.info"), "the schema registry has two ways to log in",
			"remove 'basic.auth.user.info' or the 'bearer.auth' keys"),
		{
			Key: source, When: all(matches(source, "(?i:SASL_OAUTHBEARER_INHERIT)")),
			Require: all(set("sasl.oauthbearer.token.endpoint.url")),
			Message: "the brokers have no OAUTHBEARER login to inherit", Hint: "use 'OAUTHBEARER' or 'STATIC_TOKEN'",
		},
	}
	for _, needed := range []struct{ source, key string }{
		{"STATIC_TOKEN", "bearer.auth.token"},
		{"OAUTHBEARER", "bearer.auth.issuer.endpoint.url"},
		{"OAUTHBEARER", "bearer.auth.client.id"},
		{"OAUTHBEARER", "bearer.auth.client.secret"},
	} {
		chosen := matches(source, "(?i:"+needed.source+")")
		rules = append(rules,
			rule{
				Key: source, When: all(chosen), Require: all(set(needed.key)),
				Message: needed.source + " needs '" + needed.key + "'", Hint: "add the key",
			},
			valid(needed.key, chosen, "'"+needed.key+"' is used only with "+needed.source,
				"set '"+source+"' to '"+needed.source+"', or remove the key"))
	}
	return rules
}
