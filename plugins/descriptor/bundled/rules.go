// SPDX-License-Identifier: Apache-2.0

package bundled

import (
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

type (
	rule      = descriptor.Rule
	condition = descriptor.Condition
)

func all(list ...condition) []condition { return list }

func set(key string) condition   { return condition{Key: key} }
func unset(key string) condition { return condition{Key: key, Not: true} }

func matches(key, pattern string) condition { return condition{Key: key, Pattern: pattern} }
func differs(key, pattern string) condition { return condition{Key: key, Pattern: pattern, Not: true} }

// valid requires the value of an option, if it is set, to pass a test.
func valid(key string, test condition, message, hint string) rule {
	return rule{Key: key, Require: all(test), Message: message, Hint: hint}
}

// form requires the value of an option, if it is set, to match a pattern.
func form(key, pattern, message, hint string) rule {
	return valid(key, condition{Pattern: pattern}, message, hint)
}

// together appends the rules that require both keys or neither.
func together(a, b string, rules ...rule) []rule {
	needs := func(key, other string) rule {
		return valid(key, set(other), "'"+key+"' also needs '"+other+"'", "set both keys or neither")
	}
	return append(rules, needs(a, b), needs(b, a))
}

// tlsRules appends the rules of the options of withTLS.
func tlsRules(rules ...rule) []rule { return together(TLSCertFile, TLSKeyFile, rules...) }

// withoutTLS appends the rules that reject TLS files if the address asks for no encryption.
func withoutTLS(plain condition, plainText, secureText string, rules ...rule) []rule {
	for _, key := range []string{TLSCAFile, TLSCertFile} {
		rules = append(rules, rule{
			Key: key, When: all(plain),
			Message: "'" + key + "' is not used with " + plainText, Hint: "use " + secureText + ", or remove the key",
		})
	}
	return tlsRules(rules...)
}

// httpURLs requires an HTTP URL, or a list of them if separator is not empty.
func httpURLs(key, separator string) rule {
	return valid(key, condition{Format: descriptor.FormatHTTPURL, Separator: separator},
		"'"+key+"' is not an HTTP URL", "write a URL such as 'https://example.com:8443'")
}

func httpURL(key string) rule { return httpURLs(key, "") }

func kafkaRules() *descriptor.Rules {
	const sasl, oauth, iam = "SASL_.*", "(?i:OAUTHBEARER)", "(?i:AWS_MSK_IAM)"
	client := []rule{
		form("bootstrap.servers", `.*[^, ].*`, "'bootstrap.servers' names no broker",
			"write 'host:9092', with commas between several"),
		{
			Key: "security.protocol", When: all(
				matches("security.protocol", sasl), unset("sasl.username"), differs("sasl.mechanism", oauth+"|"+iam)),
			Message: "SASL needs a user", Hint: "add 'sasl.mechanism', 'sasl.username' and 'sasl.password'",
		},
		valid("sasl.username", matches("security.protocol", sasl), "'sasl.username' is used only with SASL",
			"set 'security.protocol' to 'SASL_SSL' or 'SASL_PLAINTEXT'"),
		httpURLs("schema.registry.url", ","),
		httpURL("sasl.oauthbearer.token.endpoint.url"),
		{
			Key: "sasl.mechanism", When: all(matches("sasl.mechanism", oauth)),
			Require: all(set("sasl.oauthbearer.token.endpoint.url"), set("sasl.oauthbearer.client.id"),
				set("sasl.oauthbearer.client.secret")),
			Message: "OAUTHBEARER needs client credentials",
			Hint: "add 'sasl.oauthbearer.token.endpoint.url', 'sasl.oauthbearer.client.id' and " +
				"'sasl.oauthbearer.client.secret'",
		},
		{
			Key: "sasl.mechanism", When: all(matches("sasl.mechanism", iam), unset("access_key_id")),
			Require: all(usesNodeIdentity),
			Message: "AWS_MSK_IAM needs an identity",
			Hint:    "add 'access_key_id' and 'secret_access_key', or 'node_identity' = TRUE",
		},
		{
			Key: "sasl.mechanism", When: all(matches("sasl.mechanism", oauth+"|"+iam), differs("security.protocol", sasl)),
			Message: "'sasl.mechanism' is used only with SASL", Hint: "set 'security.protocol' to 'SASL_SSL'",
		},
		form("basic.auth.user.info", ".*:.*", "'basic.auth.user.info' has no password", "write 'user:password'"),
	}
	client = append(client, registryBearerRules()...)
	client = awsRules(client...)
	client = together("ssl.certificate.location", "ssl.key.location", client...)
	client = together("sasl.username", "sasl.password", client...)
	topic := rule{
		Key: "topic", Require: all(condition{Pattern: `[A-Za-z0-9._-]+`, MaxBytes: 249}, differs("topic", `\.\.?`)),
		Message: "this is not the name of a Kafka topic",
		Hint:    "name one topic, with at most 249 letters, digits, '.', '_' and '-'",
	}
	group := form("group", ".+", "the name of a consumer group must not be empty", "name the group, or use OFFSET BY DOMAIN")
	return &descriptor.Rules{
		Client: append(client, kafkaWarnings()...), Source: []rule{topic, group}, Sink: []rule{topic},
		Hints: map[string]string{
			"group.id":           "name the group in the ingestor: OFFSET BY CONSUMER GROUP 'name'",
			"enable.auto.commit": "offsets are committed when rows are acknowledged; the ingestor's MODE decides when that is",
			"sasl.mechanisms":    "the key is 'sasl.mechanism'",
			"sasl.jaas.config":   "write 'sasl.username' and 'sasl.password'",

			"ssl.truststore.location":              "export the certificates as PEM, and name that file in 'ssl.ca.location'",
			"ssl.keystore.location":                "name PEM files in 'ssl.certificate.location' and 'ssl.key.location'",
			"schema.registry.basic.auth.user.info": "the key is 'basic.auth.user.info'",
			"transactional.id":                     "transactions are not supported; emitters write at least once",
			"key.serializer":                       "the key is the STRING in the emitter's VALUES {'key' = ...}",
			"key.deserializer":                     "the key is the STRING metadata.key",
			"value.serializer":                     "choose the format with the emitter's ENCODE",
			"value.deserializer":                   "choose the format with the ingestor's DECODE",
		},
	}
}

func httpRules() *descriptor.Rules {
	return &descriptor.Rules{
		Client: tlsRules(httpURL("endpoint"), valid("method", condition{Format: descriptor.FormatHTTPMethod}, "", "")),
		Sink:   []rule{{Key: "endpoint", Client: true, Require: all(condition{Format: descriptor.FormatHTTPOrigin})}},
		Hints: map[string]string{
			"url":     "the URL is the key 'endpoint'",
			"headers": "use the key 'authorization', or INVOKE write_header(name, value) in an emitter",
		},
	}
}

func prometheusRules() *descriptor.Rules {
	return &descriptor.Rules{
		Client: tlsRules(httpURL("addr")),
		Source: []rule{form("query", `.*\S.*`, "the query must not be empty", "write a PromQL expression, such as QUERY 'up'")},
	}
}

func sslmode(pattern string) condition {
	return condition{Key: "addr", Part: "?sslmode", Pattern: pattern}
}

// sslmodeRules appends the rules for an address with the parameter sslmode.
func sslmodeRules(rules ...rule) []rule {
	rules = append(rules,
		rule{
			Key: "addr", When: all(sslmode("verify-ca"), unset(TLSCAFile)),
			Message: "sslmode=verify-ca needs 'tls_ca_file'", Hint: "name the file of the server's authority",
		},
		rule{
			Key: "addr", When: all(sslmode("require"), unset(TLSCAFile)), Warning: true,
			Message: "sslmode=require encrypts the connection but accepts any server's certificate",
			Hint:    "use sslmode=verify-full, or name the server's authority in 'tls_ca_file'",
		},
		rule{
			Key: "addr", When: all(sslmode("require"), set(TLSCAFile)), Warning: true,
			Message: "sslmode=require checks the certificate against 'tls_ca_file', but not the server's name",
			Hint:    "use sslmode=verify-full, or verify-ca if the certificate names no host",
		},
	)
	return withoutTLS(sslmode("disable"), "sslmode=disable", "sslmode=verify-full", rules...)
}

func postgresRules() *descriptor.Rules {
	return &descriptor.Rules{
		Client: sslmodeRules(
			valid("addr", condition{Pattern: `postgres(ql)?://.*`, Format: descriptor.FormatURL},
				"'addr' is not a PostgreSQL URL",
				"write 'postgres://user:password@host:5432/database?sslmode=verify-full'; percent-encode the password"),
			valid("addr", sslmode("verify-full|verify-ca|require|disable"), "'addr' needs sslmode=verify-full or sslmode=disable",
				"append ?sslmode=verify-full, or ?sslmode=disable for no encryption; verify-ca and require work too"),
		),
		Source: []rule{
			form("slot", `[a-z0-9_]{1,63}`, "this is not the name of a replication slot",
				"use at most 63 lower-case letters, digits and underscores"),
			valid("publication", condition{Pattern: `[^\x00]+`, MaxBytes: 63}, "this is not the name of a publication",
				"name one publication, in at most 63 bytes"),
			{
				Key: descriptor.TableOption, When: all(set(descriptor.TableOption)),
				Message: "TABLE needs a SQL table with a PRIMARY KEY",
				Hint: "write CREATE TABLE name (columns, PRIMARY KEY (column)) FROM POSTGRES ...; " +
					"an ingestor reads all published tables",
			},
		},
		Sink: []rule{
			form("table", `([^.]+|".+")(\.([^.]+|".+"))?`, "this is not the name of a table",
				"write 'table' or 'schema.table'"),
			{
				Key: "on_conflict", When: all(matches("on_conflict", "update"), unset("conflict_columns")),
				Message: "DO UPDATE needs the columns that identify a row",
				Hint:    "name the columns of a unique index: ON CONFLICT ('id') DO UPDATE",
			},
		},
	}
}

func s3Rules() *descriptor.Rules {
	location := []rule{
		form("bucket", `[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]`, "this is not the name of a bucket",
			"write 3 to 63 letters, digits, '.' and '-', without s3://; a path belongs in PREFIX"),
		// The limit leaves room in S3's 1024-byte keys for the names that a sink generates.
		valid("prefix", condition{Pattern: `([^/].*)?`, MaxBytes: 900},
			"a prefix has at most 900 bytes and does not begin with /", "write it like 'orders/2026/'"),
	}
	client := tlsRules(
		httpURL("endpoint"),
		httpURL("sts_endpoint"),
		valid("sts_endpoint", set("role_arn"), "'sts_endpoint' is used only with 'role_arn'", "name the role, or remove the key"),
		form("endpoint", `[^/]*//[^/?@]*/*\??`, "'endpoint' must have only a scheme, host and port",
			"the bucket follows BUCKET, and the credentials are 'access_key_id' and 'secret_access_key'"),
	)
	return &descriptor.Rules{Client: awsRules(client...), Source: location, Sink: location}
}

func icebergRules() *descriptor.Rules {
	return &descriptor.Rules{
		Client: together("oauth_client_id", "oauth_client_secret", tlsRules(
			httpURL("uri"), httpURL("oauth_token_url"),
			rule{
				Key: "token", When: []condition{set("oauth_client_id")},
				Message: "'token' and 'oauth_client_id' are two ways to log in", Hint: "remove one of them",
			},
			rule{
				Key: "oauth_client_id", When: all(matches("sigv4", isTrue)),
				Message: "'sigv4' and 'oauth_client_id' are two ways to log in", Hint: "remove one of them",
			},
			rule{
				Key: "token", When: all(matches("sigv4", isTrue)), Warning: true,
				Message: "'token' is not sent, because the signature of 'sigv4' takes its place", Hint: "remove one of them",
			},
		)...),
		Sink: []rule{
			form("table", `([^.]+|".+")(\.([^.]+|".+"))+`, "this is not the name of an Iceberg table", "write 'namespace.table'"),
			form("location", `s3://[^/].*`, "the LOCATION of a table ON S3 is an s3:// URL", "write 's3://bucket/path'"),
		},
	}
}

// brokerRules returns the rules for the address of a broker, given its schemes without and with TLS,
// and for the options that name something in it.
func brokerRules(plain, secure string, names ...string) *descriptor.Rules {
	r := &descriptor.Rules{
		Client: withoutTLS(condition{Key: "addr", Part: descriptor.PartScheme, Pattern: plain}, plain+"://", secure+"://",
			form("addr", "("+plain+"|"+secure+")://.*", "'addr' does not begin with "+plain+":// or "+secure+"://",
				"write '"+plain+"://user:password@host:port', or "+secure+":// for TLS")),
	}
	for _, key := range names {
		notEmpty := form(key, ".+", "the "+strings.ReplaceAll(key, "_", " ")+" must not be empty", "")
		r.Source = append(r.Source, notEmpty)
		r.Sink = append(r.Sink, notEmpty)
	}
	return r
}

const lossyQuiesceHint = "say what a pause does with messages: ON QUIESCE DROP, " +
	"or ON QUIESCE BUFFER MAX SIZE 16MiB ON OVERFLOW DROP OLDEST"

var (
	acknowledges = matches(descriptor.KeyMode, "ACK .*")
	suspends     = matches(descriptor.KeyQuiesce, string(descriptor.Suspend))
)

// retentionRules require the modes that fit a source whose broker retains messages only if key is set.
func retentionRules(key, volatile, durable string) []rule {
	return []rule{
		{
			When: all(set(key)), Require: all(acknowledges),
			Message: durable + " is read with acknowledgements", Hint: "write MODE ACK PARALLEL MAX n, or omit MODE",
		},
		{
			Key: descriptor.KeyQuiesce, When: all(set(key)), Require: all(suspends),
			Message: durable + " keeps its messages during a pause", Hint: "write ON QUIESCE SUSPEND, or omit the clause",
		},
		{
			When:    all(unset(key), acknowledges),
			Message: volatile + " cannot redeliver messages", Hint: "write MODE NO_ACK SEQUENTIAL, or read " + durable,
		},
		{
			Key: descriptor.KeyQuiesce, When: all(unset(key), suspends),
			Message: volatile + " does not keep messages during a pause", Hint: lossyQuiesceHint,
		},
	}
}

// either requires all the keys of one list and none of the other.
func either(a, b []string, message, hint string) []rule {
	only := func(want, other []string) (list []condition) {
		for _, key := range want {
			list = append(list, set(key))
		}
		for _, key := range other {
			list = append(list, unset(key))
		}
		return list
	}
	return []rule{
		{When: all(set(a[0])), Require: only(a, b), Message: message, Hint: hint},
		{When: all(unset(a[0])), Require: only(b, a), Message: message, Hint: hint},
	}
}

func natsRules() *descriptor.Rules {
	r := brokerRules("nats", "tls", "subject", "queue_group", "stream", "consumer")
	subject := rule{
		Key: "subject", Require: all(condition{Pattern: `[^.\s]+(\.[^.\s]+)*`}, differs("subject", `(.*\.)?>\..*`)),
		Message: "this is not a NATS subject", Hint: "write words without spaces, separated by dots; > comes last",
	}
	r.Sink = append(r.Sink, subject, valid("subject", differs("subject", `(.*\.)?[*>](\..*)?`),
		"an emitter's subject cannot have wildcards", "name one subject, without * and >"))
	r.Source = append(r.Source, subject)
	for _, key := range []string{"stream", "consumer"} {
		r.Source = append(r.Source, form(key, `[^.*>/\\\s]+`, "this is not the name of a JetStream "+key,
			"write it without spaces, slashes, '.', '*' and '>'"))
	}
	r.Source = append(r.Source, either([]string{"subject", "queue_group"}, []string{"stream", "consumer"},
		"a NATS source needs either a subject or a stream", "write SUBJECT .. QUEUE GROUP .., or STREAM .. CONSUMER ..")...)
	r.Source = append(r.Source, retentionRules("stream", "a core NATS subject", "a JetStream consumer")...)
	return r
}

func redisRules() *descriptor.Rules {
	const hint = "write REDIS PUBSUB or REDIS STREAM"
	r := brokerRules("redis", "rediss", "channel", "key", "group")
	r.Source = append(r.Source, either([]string{"channel"}, []string{"key", "group"},
		"a REDIS source needs either a channel or a stream", hint)...)
	r.Source = append(r.Source, retentionRules("key", "Redis Pub/Sub", "a Redis stream")...)
	r.Sink = append(r.Sink, either([]string{"channel"}, []string{"key"},
		"a REDIS sink needs either a channel or a stream", hint)...)
	r.Sink = append(r.Sink, rule{
		When: all(set("channel")), Require: all(matches(descriptor.KeyMode, string(descriptor.NoAck))),
		Message: "Redis Pub/Sub does not acknowledge messages", Hint: "write MODE NO_ACK, or use REDIS STREAM",
	})
	return r
}

func mqttRules() *descriptor.Rules {
	r := brokerRules("mqtt", "mqtts", "topic")
	r.Placeholders = map[string][]string{"client_id": {"{{instance}}", "{{ instance }}"}}
	// The protocol allows 65535 bytes, some of which a shared subscription needs.
	const level = `(\+|[^/+#\x00]*)`
	topic := valid("topic", condition{Pattern: `(` + level + `/)*(#|` + level + `)`, MaxBytes: 65000},
		"this is not an MQTT topic", "+ and # each stand for whole levels, and # comes last, as in 'sensors/+/state/#'")
	r.Sink = append(r.Sink,
		form("topic", `[^+#]*`, "an emitter's topic cannot have wildcards", "name one topic, without + and #"), topic)
	r.Source = append(r.Source, topic)
	// With acknowledgements, an omitted SESSION and QOS mean PERSISTENT and 1.
	for _, mode := range []descriptor.Mode{descriptor.AckParallel, descriptor.AckSequential} {
		r.Source = append(r.Source, rule{
			When:    all(matches(descriptor.KeyMode, string(mode))),
			Require: all(differs("session", "clean"), differs("qos", "0")),
			Message: "MODE " + string(mode) + " needs SESSION PERSISTENT QOS 1",
			Hint:    "remove SESSION and QOS, or use a NO_ACK mode",
		})
	}
	r.Source = append(r.Source, rule{
		When:    all(matches(descriptor.KeyMode, "NO_ACK .*"), suspends),
		Require: all(matches("session", "persistent"), matches("qos", "1")),
		Message: "ON QUIESCE SUSPEND needs SESSION PERSISTENT QOS 1", Hint: lossyQuiesceHint,
	})
	return r
}

func rabbitMQRules() *descriptor.Rules {
	r := brokerRules("amqp", "amqps", "queue")
	queue := valid("queue", condition{MaxBytes: 255}, "the name of a queue has at most 255 bytes", "")
	r.Source = append(r.Source, queue)
	r.Sink = append(r.Sink, queue)
	return r
}
