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
	replies    chan packets.Packet
}

func (p *mqttProducer) open(l *link, r sdk.SinkRequest) error {
	p.topic, p.replies = r.Options["topic"], make(chan packets.Packet, maxFlight)
	p.properties = &packets.Properties{ContentType: r.Format.MediaType()}
	if qos, _ := strconv.Atoi(r.Options["qos"]); r.Mode != descriptor.NoAck {
		p.qos = byte(max(qos, 1))
	}
	// The id differs from that of an ingestor with the same client, whose session it would take over.
	id := "nx" + shortHash(r.ID)
	if configured := r.Client["client_id"]; configured != "" {
		id = instanceID(configured, 0) + "-" + shortHash(r.ID)[:8]
	}
	err := p.connect(l, &packets.Connect{ClientID: id, CleanStart: true}, func(reply packets.Packet) error {
		select {
		case p.replies <- reply:
			return nil
		default:
			return errors.New("the broker sent more confirmations than there are messages")
		}
	})
	if err == nil && p.server.MaximumQOS != nil && *p.server.MaximumQOS < p.qos {
		return fmt.Errorf("the broker supports at most QOS %d", *p.server.MaximumQOS)
	}
	return err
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
func (p *mqttProducer) send(f *flight) (err error) {
	quota, limit := limitOr(p.server.ReceiveMaximum, maxWindow), limitOr(p.server.MaximumPacketSize, 1<<28)
	var out []packets.Packet
	for next, unconfirmed := 0, 0; ; out = out[:0] {
		// Wait for one reply, and take all others that have arrived.
		for wait := unconfirmed > 0; wait || len(p.replies) > 0; wait = false {
			var release packets.Packet
			select {
			case reply := <-p.replies:
				release, err = p.settle(f, reply)
			case <-p.link.life.Done():
				err = errClosed
			}
			if err != nil {
				return err
			} else if release != nil {
				out = append(out, release)
			} else {
				unconfirmed--
			}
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

// settle records the outcome that a reply reports, or returns the packet that continues a QoS 2 handshake.
func (p *mqttProducer) settle(f *flight, reply packets.Packet) (release packets.Packet, err error) {
	var result packets.Puback
	switch r := reply.(type) {
	case *packets.Puback:
		result = *r
	case *packets.Pubrec:
		if r.ReasonCode < mqttFailure {
			return &packets.Pubrel{PacketID: r.PacketID}, nil
		}
		result.PacketID, result.ReasonCode = r.PacketID, r.ReasonCode
	case *packets.Pubcomp:
		result.PacketID, result.ReasonCode = r.PacketID, r.ReasonCode
	}
	switch i := int(result.PacketID) - 1; {
	case i < 0 || i >= f.len() || f.outcomes[i].known:
		return nil, errors.New("the broker sent an unexpected packet")
	case result.ReasonCode < mqttFailure:
		f.confirm(i)
	case result.ReasonCode == packets.DisconnectPacketTooLarge: // Mosquitto's message_size_limit
		f.reject(i, fmt.Sprintf("the message is too large: the broker rejected its %d bytes", len(f.payload(i))))
	case result.ReasonCode == packets.PubackPayloadFormatInvalid:
		f.reject(i, "the broker rejected the format of the payload")
	default:
		return nil, fmt.Errorf("cannot publish to %q: reason code %#x. %s", p.topic, result.ReasonCode, result.Reason())
	}
	return nil, nil
}
