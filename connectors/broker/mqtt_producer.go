// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/eclipse/paho.golang/packets"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// mqttProducer publishes to a topic. Its session is clean, because the host offers unconfirmed payloads
// again. The packet id of a message is its index in the flight plus one.
type mqttProducer struct {
	mqttClient
	topic      string
	qos        byte
	properties *packets.Properties // of each message: its content type
	replies    chan mqttReply      // from the reader to send
}

// mqttReply is the broker's answer to one message.
type mqttReply struct {
	packetID uint16
	reason   byte
	// received is set for the first answer of a QoS 2 handshake, which needs a PUBREL packet to continue.
	received bool
}

func (p *mqttProducer) open(l *link, r sdk.SinkRequest) error {
	p.topic, p.replies = r.Options["topic"], make(chan mqttReply, maxFlight)
	p.properties = &packets.Properties{ContentType: r.Format.MediaType()}
	if qos, _ := strconv.Atoi(r.Options["qos"]); r.Mode != descriptor.NoAck {
		p.qos = byte(max(qos, 1))
	}
	// The id differs from that of an ingestor with the same client, whose session it would take over.
	id := "nx" + shortHash(r.ID)
	if configured := r.Client["client_id"]; configured != "" {
		id = instanceID(configured, 0) + "-" + shortHash(r.ID)[:8]
	}
	err := p.connect(l, &packets.Connect{ClientID: id, CleanStart: true}, p.handle)
	if err == nil && p.server.MaximumQOS != nil && *p.server.MaximumQOS < p.qos {
		return fmt.Errorf("the broker supports at most QOS %d", *p.server.MaximumQOS)
	}
	return err
}

// handle passes the answer to a message on to send. If the broker refuses the topic or the user, it ends the
// link with that reason. Some brokers then close the connection, which must not become the reported cause.
func (p *mqttProducer) handle(packet packets.Packet) error {
	var reply mqttReply
	switch r := packet.(type) {
	case *packets.Puback:
		reply = mqttReply{packetID: r.PacketID, reason: r.ReasonCode}
	case *packets.Pubrec:
		reply = mqttReply{packetID: r.PacketID, reason: r.ReasonCode, received: r.ReasonCode < mqttFailure}
	case *packets.Pubcomp:
		reply = mqttReply{packetID: r.PacketID, reason: r.ReasonCode}
	}
	badMessage := reply.reason == packets.DisconnectPacketTooLarge || reply.reason == packets.PubackPayloadFormatInvalid
	if reply.reason >= mqttFailure && !badMessage {
		refusal := packets.Puback{ReasonCode: reply.reason}
		return fmt.Errorf("cannot publish to %q: reason code %#x. %s", p.topic, reply.reason, refusal.Reason())
	}
	select {
	case p.replies <- reply:
		return nil
	default:
		return errors.New("the broker sent more confirmations than there are messages")
	}
}

// nextReply waits for a reply. Those that arrived before the link ended come first, so that the messages
// that they confirm are not sent again.
func (p *mqttProducer) nextReply() (mqttReply, error) {
	select {
	case reply := <-p.replies:
		return reply, nil
	case <-p.link.life.Done():
		if len(p.replies) > 0 {
			return <-p.replies, nil
		}
		return mqttReply{}, errClosed
	}
}

// packetSize returns the size of the PUBLISH packet for a payload.
func (p *mqttProducer) packetSize(payload []byte) int {
	rest := 2 + len(p.topic) + 2*int(min(p.qos, 1)) + 1 + len(payload)
	if n := len(p.properties.ContentType); n > 0 {
		rest += 3 + n // with its identifier and length
	}
	var length [binary.MaxVarintLen64]byte
	return 1 + binary.PutUvarint(length[:], uint64(rest)) + rest
}

// send keeps as many messages unconfirmed as the broker's Receive Maximum allows.
func (p *mqttProducer) send(f *flight) error {
	quota, limit := limitOr(p.server.ReceiveMaximum, maxWindow), limitOr(p.server.MaximumPacketSize, 1<<28)
	var out []packets.Packet
	for next, unconfirmed := 0, 0; ; out = out[:0] {
		// Wait for one reply, and take all others that have arrived.
		for wait := unconfirmed > 0; wait || len(p.replies) > 0; wait = false {
			reply, err := p.nextReply()
			if err != nil {
				return err
			}
			if reply.received {
				out = append(out, &packets.Pubrel{PacketID: reply.packetID})
				continue
			}
			if err := reply.settle(f); err != nil {
				return err
			}
			unconfirmed--
		}
		for ; next < f.len() && unconfirmed < quota; next++ {
			if size := p.packetSize(f.payload(next)); size > limit {
				f.reject(next,
					fmt.Sprintf("the message is too large: its packet has %d bytes, the broker's limit is %d", size, limit))
				continue
			}
			out = append(out, &packets.Publish{
				Topic: p.topic, QoS: p.qos, PacketID: uint16(next + 1), Payload: f.payload(next), Properties: p.properties,
			})
			unconfirmed += int(min(p.qos, 1))
		}
		if err := p.write(out...); err != nil {
			return err
		}
		if unconfirmed == 0 {
			for i := range f.outcomes { // QoS 0 has no confirmation
				f.outcomes[i].known = true
			}
			return nil
		}
	}
}

// settle records the outcome that a final reply reports.
func (r mqttReply) settle(f *flight) error {
	i := int(r.packetID) - 1
	switch {
	case i < 0 || i >= f.len() || f.outcomes[i].known:
		return errors.New("the broker sent an unexpected packet")
	case r.reason == packets.DisconnectPacketTooLarge: // Mosquitto's message_size_limit
		f.reject(i, fmt.Sprintf("the message is too large: the broker rejected its %d bytes", len(f.payload(i))))
	case r.reason == packets.PubackPayloadFormatInvalid:
		f.reject(i, "the broker rejected the format of the payload")
	default:
		f.confirm(i)
	}
	return nil
}
