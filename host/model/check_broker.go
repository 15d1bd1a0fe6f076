// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// prefixFits reports whether a sink with the given prefixes can have the mode m.
func prefixFits(prefixes []ast.ModePrefix, m ast.SinkMode) bool {
	if m.Prefix != "" {
		return slices.Contains(prefixes, m.Prefix)
	}
	return len(prefixes) == 0 || m.Mode == descriptor.NoAck && !slices.Contains(prefixes, ast.QOS0)
}

func checkBrokerConfig(t ast.ClientType, config settings) {
	config.together(bundled.TLSCertFile, bundled.TLSKeyFile)
	plain, secure := "amqp://", "amqps://"
	switch t {
	case ast.ClientNATS:
		plain, secure = "nats://", "tls://"
	case ast.ClientMQTT:
		plain, secure = "mqtt://", "mqtts://"
	case ast.ClientRedis:
		plain, secure = "redis://", "rediss://"
	}
	switch addr := config.text("addr"); {
	case strings.HasPrefix(addr, plain):
		for _, key := range []string{bundled.TLSCAFile, bundled.TLSCertFile} {
			if config.Find(key) != nil {
				config.reject(key, "'"+key+"' is not used with "+plain, "use "+secure+", or remove the key")
			}
		}
	case !strings.HasPrefix(addr, secure) && !hasSecret(addr):
		config.reject("addr", "'addr' does not begin with "+plain+" or "+secure,
			"write '"+plain+"user:password@host:port', or "+secure+" for TLS")
	}
}

// checkBrokerConnection validates which options and modes of a broker's source or sink go together.
func (n *node) checkBrokerConnection(t ast.ClientType, options settings) {
	for _, e := range options.Entries {
		if e.Text() == "" {
			options.reject(e.Key.Value, "the "+strings.ReplaceAll(e.Key.Value, "_", " ")+" must not be empty", "")
		}
	}
	c, sink := ast.ConnectionOf(n.e.def)
	checkBrokerNames(t, options, sink)
	has := func(key string) bool { return options.Find(key) != nil }
	reject := func(message, hint string) { n.r.at(fault.StageCheck, fault.ModelOption, c.Span, message, hint) }
	switch {
	case t == ast.ClientRedis && (has("channel") == has("key") || !sink && has("key") != has("group")):
		reject("a REDIS "+n.word()+" needs either a channel or a stream", "write REDIS PUBSUB or REDIS STREAM")
	case t == ast.ClientRedis && sink:
		if has("channel") && c.Mode != descriptor.NoAck {
			reject("Redis Pub/Sub does not acknowledge messages", "write MODE NO_ACK, or use REDIS STREAM")
		}
	case sink:
	case t == ast.ClientNATS &&
		(has("subject") == has("stream") || has("stream") != has("consumer") || has("subject") != has("queue_group")):
		reject("a NATS source needs either a subject or a stream", "write SUBJECT .. QUEUE GROUP .., or STREAM .. CONSUMER ..")
	case t == ast.ClientNATS:
		n.checkRetention(has("stream"), "a core NATS subject", "a JetStream consumer")
	case t == ast.ClientRedis:
		n.checkRetention(has("key"), "Redis Pub/Sub", "a Redis stream")
	case t == ast.ClientMQTT:
		s := n.e.def.(*ast.CreateIngestor).Source
		ack := ast.Windowed(s.Mode)
		retained := (strings.EqualFold(options.text("session"), "persistent") || ack && !has("session")) &&
			(options.text("qos") == "1" || ack && !has("qos"))
		if ack && !retained {
			reject("MODE "+string(s.Mode)+" needs SESSION PERSISTENT QOS 1", "remove SESSION and QOS, or use a NO_ACK mode")
		} else if !retained && s.Quiesce.Mode == descriptor.Suspend {
			reject("ON QUIESCE SUSPEND needs SESSION PERSISTENT QOS 1", lossyQuiesceHint)
		}
	}
}

// checkBrokerNames rejects the subjects, topics and names that no broker of a kind accepts.
func checkBrokerNames(t ast.ClientType, options settings, sink bool) {
	switch subject, topic := options.text("subject"), options.text("topic"); {
	case t == ast.ClientRabbitMQ && len(options.text("queue")) > 255:
		options.reject("queue", "the name of a queue has at most 255 bytes", "")
	case t == ast.ClientMQTT && sink && strings.ContainsAny(topic, "+#"):
		options.reject("topic", "an emitter's topic cannot have wildcards", "name one topic, without + and #")
	case t == ast.ClientMQTT && !validTopicFilter(topic):
		options.reject("topic", "this is not an MQTT topic",
			"+ and # each stand for whole levels, and # comes last, as in 'sensors/+/state/#'")
	case t == ast.ClientNATS && subject != "":
		tokens := strings.Split(subject, ".")
		if slices.Contains(tokens, "") || slices.Contains(tokens[:len(tokens)-1], ">") ||
			strings.ContainsAny(subject, " \t\r\n") {
			options.reject("subject", "this is not a NATS subject", "write words without spaces, separated by dots; > comes last")
		} else if sink && (slices.Contains(tokens, "*") || slices.Contains(tokens, ">")) {
			options.reject("subject", "an emitter's subject cannot have wildcards", "name one subject, without * and >")
		}
	}
	for _, key := range []string{"stream", "consumer"} {
		if t == ast.ClientNATS && strings.ContainsAny(options.text(key), ".*>/\\ \t\r\n") {
			options.reject(key, "this is not the name of a JetStream "+key, "write it without spaces, slashes, '.', '*' and '>'")
		}
	}
}

func validTopicFilter(filter string) bool {
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if strings.ContainsAny(level, "+#") && level != "+" && (level != "#" || i < len(levels)-1) {
			return false
		}
	}
	// The protocol allows 65535 bytes, some of which a shared subscription needs.
	return len(filter) <= 65000 && !strings.ContainsRune(filter, 0)
}

const lossyQuiesceHint = "say what a pause does with messages: ON QUIESCE DROP, " +
	"or ON QUIESCE BUFFER MAX SIZE 16MiB ON OVERFLOW DROP OLDEST"

// checkRetention requires the modes that fit a source whose broker does or does not retain messages.
func (n *node) checkRetention(retains bool, volatile, durable string) {
	s := n.e.def.(*ast.CreateIngestor).Source
	reject := func(span fault.Span, message, hint string) {
		n.r.at(fault.StageCheck, fault.ModelOption, cmp.Or(span, s.Span), message, hint)
	}
	switch suspends := s.Quiesce.Mode == descriptor.Suspend; {
	case retains && !ast.Windowed(s.Mode):
		reject(s.Span, durable+" is read with acknowledgements", "write MODE ACK PARALLEL MAX n, or omit MODE")
	case retains && !suspends:
		reject(s.Quiesce.Span, durable+" keeps its messages during a pause", "write ON QUIESCE SUSPEND, or omit the clause")
	case !retains && ast.Windowed(s.Mode):
		reject(s.Span, volatile+" cannot redeliver messages", "write MODE NO_ACK SEQUENTIAL, or read "+durable)
	case !retains && suspends:
		reject(s.Quiesce.Span, volatile+" does not keep messages during a pause", lossyQuiesceHint)
	}
}
