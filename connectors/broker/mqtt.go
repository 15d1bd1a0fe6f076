// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// MQTT returns the connector for MQTT 5.
//
// It uses paho's packet codec but not its client. That client sends acknowledgements on a timer and
// discards the unsent ones when it disconnects, and it reports the outcome of a publish only to a
// blocked goroutine, so ordered publishing would be limited to one message per round trip.
func MQTT() sdk.Connector {
	sessions := new(sync.Map)
	return (&kind{
		descriptor: bundled.MQTT(),
		protocol:   protocol{name: "MQTT", plain: "mqtt", secure: "mqtts", plainPort: "1883", securePort: "8883"},
		consumer:   func(sdk.SourceRequest) consumer { return &mqttConsumer{sessions: sessions} },
		producer:   func() producer { return new(mqttProducer) },
	}).connector()
}

const (
	// mqttFailure is the lowest reason code that reports a failure.
	mqttFailure = 0x80
	// mqttMaxInstances is the limit of INSTANCES.
	mqttMaxInstances = 64
)

// mqttClient is one connection.
type mqttClient struct {
	link *link
	conn batchedConn
	// server holds the limits of the CONNACK packet.
	server  *packets.Properties
	resumed bool // the broker had a session

	writeMu sync.Mutex   // a packet takes several writes
	silent  atomic.Int32 // pings since the last packet
	stalled atomic.Bool  // the reader is applying backpressure
	closing atomic.Bool
	ended   chan struct{} // closed when the reader has ended; nil before it starts

	received chan struct{} // signals each packet to awaitPacket
}

// shortHash returns 16 characters that identify its arguments.
func shortHash(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return fmt.Sprintf("%x", sum[:8])
}

// instanceID fills in the number of an instance in a configured client id.
func instanceID(template string, instance int) string {
	number := strconv.Itoa(instance)
	return strings.NewReplacer("{{instance}}", number, "{{ instance }}", number).Replace(template)
}

// connect logs in, and then calls handle for each packet that the client does not handle itself.
func (c *mqttClient) connect(l *link, request *packets.Connect, handle func(packets.Packet) error) (err error) {
	c.link, c.received = l, make(chan struct{}, 1)
	if c.conn.Conn, err = l.dial(); err != nil {
		return err
	}
	user := l.urls[0].User
	password, hasPassword := user.Password()
	request.ProtocolName, request.ProtocolVersion, request.KeepAlive = "MQTT", 5, uint16(responseTimeout/time.Second)
	request.Username, request.UsernameFlag = user.Username(), user.Username() != ""
	request.Password, request.PasswordFlag = []byte(password), hasPassword
	if err := c.write(request); err != nil {
		return err
	}
	reader := bufio.NewReaderSize(c.conn.Conn, bufferBytes)
	if head, _ := reader.Peek(4); string(head) == "\x20\x02\x00\x01" { // an MQTT 3 CONNACK that refuses the version
		return sdk.Definitive(errors.New("the broker does not support MQTT 5"))
	}
	packet, err := packets.ReadPacket(reader)
	if err != nil {
		return err
	}
	ack, ok := packet.Content.(*packets.Connack)
	if !ok {
		return fmt.Errorf("expected CONNACK, got %s", packet.PacketType())
	} else if ack.ReasonCode >= mqttFailure {
		return connackError(ack)
	}
	c.server, c.resumed, c.ended = ack.Properties, ack.SessionPresent, make(chan struct{})
	l.run(func() error { return c.read(reader, handle) })
	interval := min(responseTimeout, time.Duration(limitOr(c.server.ServerKeepAlive, math.MaxUint16))*time.Second) / 3
	l.every(interval, func() error {
		if !c.stalled.Load() && time.Duration(c.silent.Add(1))*interval > responseTimeout {
			return fmt.Errorf("no response within %v", responseTimeout)
		}
		return c.write(&packets.Pingreq{})
	})
	return nil
}

// limitOr returns the value of a property, or fallback if it is absent or 0.
func limitOr[T uint16 | uint32](property *T, fallback int) int {
	if property == nil || *property == 0 {
		return fallback
	}
	return int(*property)
}

func connackError(ack *packets.Connack) error {
	err := fmt.Errorf("the connection was refused: %s", ack.Reason())
	switch ack.ReasonCode {
	case packets.ConnackBadUsernameOrPassword, packets.ConnackNotAuthorized:
		return sdk.Definitive(errors.New("not authorized; check the user name and password"))
	case packets.ConnackUnsupportedProtocolVersion, packets.ConnackInvalidClientID:
		return sdk.Definitive(err)
	}
	return err
}

func (c *mqttClient) read(r io.Reader, handle func(packets.Packet) error) error {
	defer close(c.ended)
	for {
		packet, err := packets.ReadPacket(r)
		if err != nil {
			return err
		}
		c.silent.Store(0)
		signal(c.received)
		if d, ok := packet.Content.(*packets.Disconnect); ok {
			return fmt.Errorf("the broker disconnected: %s", d.Reason())
		} else if packet.Type == packets.PINGRESP || c.closing.Load() {
			continue
		}
		if err := handle(packet.Content); err != nil {
			return err
		}
	}
}

// write sends packets in as few system calls as their size allows.
func (c *mqttClient) write(list ...packets.Packet) (err error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.conn.hold()
	for i := 0; i < len(list) && err == nil; i++ {
		_, err = list[i].WriteTo(&c.conn)
	}
	return cmp.Or(err, c.conn.flush())
}

// close waits for the broker to close the connection. Closing it with unread data would reset it, and
// the broker could lose the last acknowledgements.
func (c *mqttClient) close() {
	if c.closing.Store(true); c.ended != nil && c.write(&packets.Disconnect{}) == nil {
		<-c.ended
	}
}

// mqttConsumer reads a topic filter. A message's tag counts the QoS 1 messages of the connection.
type mqttConsumer struct {
	mqttClient
	source *source
	filter string // without a $share prefix
	qos    byte
	// subscribed ends the wait for SUBACK, and progress a wait of the reader.
	subscribed chan error
	progress   chan struct{}
	opened     atomic.Bool
	warned     bool // of a stale subscription; owned by the reader

	// sessions maps the broker and client id of each open consumer to its ingestor.
	sessions *sync.Map
	session  string

	mu sync.Mutex
	// unacked are the messages after tag acked. The protocol requires PUBACK in the order of arrival.
	unacked []mqttDelivery
	acked   uint64
}

type mqttDelivery struct {
	packetID uint16
	done     bool
}

func (c *mqttConsumer) open(s *source) error {
	r := s.request
	topic, acknowledged := r.Options["topic"], r.Mode == descriptor.AckParallel || r.Mode == descriptor.AckSequential
	c.source, c.filter, c.subscribed = s, topic, make(chan error, 1)
	c.progress = make(chan struct{}, 1)
	if acknowledged || r.Options["qos"] == "1" {
		c.qos = 1
	}
	if parts := strings.SplitN(topic, "/", 3); len(parts) == 3 && parts[0] == "$share" {
		c.filter = parts[2]
	}
	// A generated id depends on the topic, because a session keeps its subscriptions.
	id, group := r.Client["client_id"], "nervix-"+shortHash(cmp.Or(r.Client["client_id"], r.ID))
	if id == "" {
		id = fmt.Sprintf("nx%s%d", shortHash(r.ID, topic), r.Instance)
	} else if id = instanceID(id, r.Instance); r.Instances > 1 && id == r.Client["client_id"] {
		return sdk.Definitive(errors.New("with several instances, 'client_id' must contain {{instance}}"))
	}
	session := s.link.name + " " + id
	if other, taken := c.sessions.LoadOrStore(session, [2]string{r.ID, r.Name}); taken && other.([2]string)[0] != r.ID {
		return sdk.Definitive(fmt.Errorf("ingestor %s already uses the client_id %q; give each ingestor a client of its own",
			other.([2]string)[1], id))
	}
	c.session = session

	request := &packets.Connect{
		ClientID: id, CleanStart: true, Properties: &packets.Properties{ReceiveMaximum: new(uint16(s.window))},
	}
	if acknowledged || r.Options["session"] == "persistent" {
		request.CleanStart, request.Properties.SessionExpiryInterval = false, new(uint32(math.MaxUint32))
	}
	if err := c.connect(s.link, request, c.handle); err != nil {
		return err
	}
	c.checkSession(id, !request.CleanStart)
	return c.subscribe(topic, group)
}

// subscribe subscribes to the topic, in a shared subscription if there are several instances. Its name
// includes their number, so that the session of a removed instance gets no share of the messages.
func (c *mqttConsumer) subscribe(topic, group string) error {
	forms := []string{topic} // by the number of instances
	for n := 2; n <= max(mqttMaxInstances, c.source.request.Instances); n++ {
		forms = append(forms, "$share/"+group+"-"+strconv.Itoa(n)+"/"+topic)
	}
	own := c.source.request.Instances - 1
	if topic != c.filter { // the user has named a shared subscription
		forms, own = forms[:1], 0
	}
	// Retain handling 1 sends retained messages only for a new subscription, not after each reconnect.
	requests := []packets.Packet{&packets.Subscribe{
		PacketID: 1, Subscriptions: []packets.SubOptions{{Topic: forms[own], QoS: c.qos, RetainHandling: 1}},
	}}
	if c.resumed { // possibly with another number of instances
		for stale := range slices.Chunk(slices.Delete(forms, own, own+1), 8) { // some brokers take no more
			requests = append(requests, &packets.Unsubscribe{PacketID: uint16(len(requests) + 1), Topics: stale})
		}
	}
	if err := c.write(requests...); err != nil {
		return err
	}
	select {
	case err := <-c.subscribed:
		return err
	case <-c.link.life.Done():
		return errClosed
	}
}

func (c *mqttConsumer) subackError(ack *packets.Suback) error {
	switch {
	case len(ack.Reasons) != 1:
		return errors.New("the SUBACK packet is malformed")
	case ack.Reasons[0] >= mqttFailure:
		return sdk.Definitive(fmt.Errorf("cannot subscribe to %q: %s", c.filter, ack.Reason(0)))
	case ack.Reasons[0] < c.qos:
		return sdk.Definitive(fmt.Errorf("the broker grants only QOS 0 for %q; use a NO_ACK mode", c.filter))
	}
	return nil
}

// finishOpen passes a result to open and returns nil, or returns the result if open already has one.
func (c *mqttConsumer) finishOpen(result error) error {
	if c.opened.Swap(true) {
		return result
	}
	c.subscribed <- result
	return nil
}

// awaitWindow stops the reader while unacknowledged messages take too much memory, or while the broker has
// exceeded Receive Maximum, as some do with the backlog of a resumed session. SUBACK comes after that
// backlog, so open cannot wait for it.
func (c *mqttConsumer) awaitWindow() {
	for c.link.life.Err() == nil && !c.closing.Load() {
		_, bytes := c.source.held()
		c.mu.Lock()
		exceeded := len(c.unacked) > c.source.window || len(c.unacked) > 0 && bytes >= maxHeldBytes
		c.mu.Unlock()
		if c.stalled.Store(exceeded); !exceeded {
			return
		}
		_ = c.finishOpen(nil)
		select {
		case <-c.progress:
		case <-c.source.roomy:
		case <-c.link.life.Done():
		}
	}
}

func (c *mqttConsumer) handle(packet packets.Packet) error {
	switch p := packet.(type) {
	case *packets.Suback:
		return c.finishOpen(c.subackError(p))
	case *packets.Unsuback:
		if slices.ContainsFunc(p.Reasons, func(reason byte) bool { return reason >= mqttFailure }) {
			c.source.reportUnchecked("earlier subscriptions", "the broker refuses to end them, so messages may arrive "+
				"twice if INSTANCES has changed; allow the user to unsubscribe from the topic and its $share/ forms")
		}
	case *packets.Publish:
		if p.QoS > 1 {
			return errors.New("the session has a subscription with QoS 2 from another program; use another client_id")
		}
		m := message{payload: p.Payload, label: p.Topic}
		if p.QoS == 1 {
			c.mu.Lock()
			c.unacked = append(c.unacked, mqttDelivery{packetID: p.PacketID})
			m.tag = c.acked + uint64(len(c.unacked))
			c.mu.Unlock()
		}
		if topicMatches(c.filter, p.Topic) {
			c.source.push(m)
			c.awaitWindow()
			return nil
		}
		if c.source.skip(1); !c.warned {
			c.warned = true
			c.source.log.Warn("skipping messages of an earlier subscription of the session; change client_id to end it",
				"filter", c.filter)
		}
		return c.acknowledge([]message{m})
	}
	return nil
}

// topicMatches reports whether a topic name matches a filter. Filters that start with $ have a meaning
// that the broker defines, such as $queue/, and match everything.
func topicMatches(filter, topic string) bool {
	if strings.HasPrefix(filter, "$") {
		return true
	}
	for {
		want, filterRest, filterContinues := strings.Cut(filter, "/")
		got, topicRest, topicContinues := strings.Cut(topic, "/")
		switch {
		case want == "#":
			return true
		case want != "+" && want != got:
			return false
		case !filterContinues || !topicContinues:
			return filterContinues == topicContinues || filterRest == "#"
		}
		filter, topic = filterRest, topicRest
	}
}

func (c *mqttConsumer) acknowledge(messages []message) error {
	// Holding writeMu throughout keeps concurrent calls in order. mu is not held during the write, so the
	// reader keeps reading.
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.mu.Lock()
	for i := range messages {
		if tag := messages[i].tag; tag != 0 {
			c.unacked[tag-c.acked-1].done = true
		}
	}
	var acks []byte
	for ; len(c.unacked) > 0 && c.unacked[0].done; c.unacked, c.acked = c.unacked[1:], c.acked+1 {
		acks = binary.BigEndian.AppendUint16(append(acks, packets.PUBACK<<4, 2), c.unacked[0].packetID)
	}
	c.mu.Unlock()
	if len(acks) == 0 {
		return nil
	}
	signal(c.progress)
	_, err := c.conn.Write(acks)
	return err
}

func (c *mqttConsumer) waiting() (int64, error) { return -1, c.awaitPacket() }

func (c *mqttConsumer) close() {
	c.closing.Store(true)
	signal(c.progress)
	c.mqttClient.close()
	c.sessions.Delete(c.session)
}
