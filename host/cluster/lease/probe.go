// SPDX-License-Identifier: Apache-2.0

package lease

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/schedule"
)

// A probe is a datagram with the sender's reading of its boot clock. The answer repeats it and adds UTC: nanoseconds in 8 bytes each, little-endian.
// A byte of 1 follows if the node is full. Further bytes are left for later builds.
const (
	probeTopic  = "lease.probe"
	answerTopic = "lease.answer"
	stampBytes  = 8
)

// maxOffsetTrip is the longest round trip from which a clock offset is taken; its error is at most half of that.
const maxOffsetTrip = 400 * time.Millisecond

func (h *Holder) others() []ident.Node {
	return slices.DeleteFunc(h.cfg.Log.State().NodeIDs(), func(n ident.Node) bool { return n == h.cfg.Self.Node })
}

// beginRound counts the probes that follow, and announces who fell silent.
func (h *Holder) beginRound() {
	others := h.others()
	h.mu.Lock()
	defer h.mu.Unlock()
	now := osclock.Boot()
	h.mu.witness.Term(h.cfg.Log.Term(), now)
	for _, n := range others {
		h.mu.witness.Probed(n)
	}
	for n, health := range h.mu.peers {
		health.Up = h.mu.witness.Standing(n, now) == schedule.Up
		h.announce(n, health)
	}
}

func (h *Holder) probe() {
	for _, n := range h.others() {
		h.cfg.Network.Send(n, probeTopic, binary.LittleEndian.AppendUint64(nil, uint64(osclock.Boot().NS())))
	}
}

func (h *Holder) answer(from peer.Caller, probe []byte) {
	if len(probe) < stampBytes || !h.Good() {
		return
	}
	answer := binary.LittleEndian.AppendUint64(probe[:stampBytes:stampBytes], uint64(h.cfg.UTC().NS()))
	if h.Full(h.cfg.Self.Node) {
		answer = append(answer, 1)
	}
	h.cfg.Network.Send(from.Node, answerTopic, answer)
}

func (h *Holder) hear(from peer.Caller, answer []byte) {
	if len(answer) < 2*stampBytes {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	ours, now, health := h.cfg.UTC(), osclock.Boot(), h.mu.peers[from.Node]
	trip := now.Sub(vtime.BootFromNS(int64(binary.LittleEndian.Uint64(answer))))
	if trip < 0 || trip >= schedule.Lease || from.Incarnation < health.Incarnation {
		return // it proves no present lease
	}
	h.mu.witness.Heard(from.Node, now)
	h.mu.full[from.Node] = len(answer) > 2*stampBytes && answer[2*stampBytes] == 1
	health.Up, health.Incarnation = true, from.Incarnation
	if trip <= maxOffsetTrip {
		health.ClockOffset = time.Duration(int64(binary.LittleEndian.Uint64(answer[stampBytes:]))-ours.NS()) + trip/2
	}
	h.announce(from.Node, health)
}

// announce needs the lock.
func (h *Holder) announce(n ident.Node, health peer.Health) {
	if old := h.mu.peers[n]; old.Up != health.Up || old.Incarnation != health.Incarnation {
		close(h.mu.changed)
		h.mu.changed = make(chan struct{})
	}
	h.mu.peers[n] = health
}

// Health implements peer.Liveness.
func (h *Holder) Health(n ident.Node) peer.Health {
	if n == h.cfg.Self.Node {
		return peer.Health{Up: true, Incarnation: h.cfg.Self.Incarnation}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	health := h.mu.peers[n]
	health.ProbeAge = h.mu.witness.Age(n, osclock.Boot())
	return health
}

// Full says that a node has no room for copies of state, as it last told.
func (h *Holder) Full(n ident.Node) bool {
	if n == h.cfg.Self.Node {
		return h.cfg.Full != nil && h.cfg.Full()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.full[n]
}

// Changed implements peer.Liveness.
func (h *Holder) Changed() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.changed
}
