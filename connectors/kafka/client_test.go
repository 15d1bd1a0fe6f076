// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/connectors/kafka/oauthtoken"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func TestInvalidConfig(t *testing.T) {
	for _, c := range []struct{ config, want string }{
		{"bootstrap.servers=,", "bootstrap.servers is empty"},
		{"bootstrap.servers=127.0.0.1:port", "invalid Kafka client"},
		{"sasl.password=hunter2", "need security.protocol SASL_SSL"},
		{"ssl.ca.location=ca.pem", "need security.protocol SSL"},
		{"security.protocol=SASL_PLAINTEXT sasl.username=a sasl.password=hunter2", "needs sasl.mechanism"},
		{"security.protocol=SSL ssl.ca.location=missing.pem", "cannot read the CA file"},
	} {
		config := map[string]string{"bootstrap.servers": "127.0.0.1:1", "security.protocol": "PLAINTEXT"}
		for entry := range strings.FieldsSeq(c.config) {
			key, value, _ := strings.Cut(entry, "=")
			config[key] = value
		}
		_, err := newClient(config, nil)
		if !sdk.IsDefinitive(err) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", c.config, err, c.want)
		}
	}
}

// req: P-056
func TestUnreachableBrokersAreNamed(t *testing.T) {
	var addresses []string
	for range 2 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				conn.Close()
			}
		}()
		defer func() { listener.Close(); <-done }()
		addresses = append(addresses, listener.Addr().String())
	}
	s := new(source)
	defer s.Close()
	_, err := s.Open(t.Context(), sdk.SourceRequest{
		Client:  map[string]string{"bootstrap.servers": "PLAINTEXT://" + strings.Join(addresses, " , ")},
		Options: map[string]string{"topic": "in", "group": "g"},
	})
	for _, address := range addresses {
		if err == nil || sdk.IsDefinitive(err) || !strings.Contains(err.Error(), "Kafka broker "+address+": ") {
			t.Errorf("got %v, want a transient error that names %s", err, address)
		}
	}
}

func TestConnectionErrorsNameTheSetting(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	for _, c := range []struct {
		broker kgo.BrokerMetadata
		cause  error
		want   string
	}{
		{kgo.BrokerMetadata{NodeID: 1, Host: "seed"}, refused, "seed:9092: connection refused"},
		{kgo.BrokerMetadata{NodeID: 1, Host: "inner"}, refused, "from the broker's advertised.listeners"},
		{kgo.BrokerMetadata{Host: "seed"}, new(kgo.ErrFirstReadEOF), "check security.protocol"},
		{kgo.BrokerMetadata{Host: "seed"}, kerr.UnsupportedSaslMechanism, "sasl.mechanism; check it and the port"},
		{kgo.BrokerMetadata{Host: "seed"}, &oauthtoken.Error{Host: "login", Cause: refused}, "token from login: dial: connection refused"},
	} {
		client := &client{seeds: []string{"seed:9092"}}
		c.broker.Port = 9092
		client.OnBrokerConnect(c.broker, 0, nil, c.cause)
		if got := client.explain(context.DeadlineExceeded).Error(); !strings.HasSuffix(got, c.want) {
			t.Errorf("got %q, want it to end in %q", got, c.want)
		}
	}
}

type countingConn struct {
	net.Conn
	written int
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.written += len(p)
	return len(p), nil
}

func TestNothingIsSentAfterTheLease(t *testing.T) {
	var state error
	inner := new(countingConn)
	conn := leasedConn{inner, func() error { return state }}
	_, before := conn.Write([]byte("request"))
	state = sdk.ErrLeaseEnded
	_, after := conn.Write([]byte("retry"))
	if before != nil || !errors.Is(after, sdk.ErrLeaseEnded) || inner.written != len("request") {
		t.Errorf("got %v, then %v, and %d bytes", before, after, inner.written)
	}
}
