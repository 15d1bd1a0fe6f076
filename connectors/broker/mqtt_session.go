// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxLeftBrokers bounds mqttSessions.leftBrokers.
const maxLeftBrokers = 8

// mqttSessions describes the sessions of an ingestor. The host stores it as the source's identity, so
// that the next connection can tell what has become of them.
type mqttSessions struct {
	count  int    // of persistent sessions: the number of instances, or 0 for SESSION CLEAN
	name   string // hash of what the client ids are made from
	broker string // hash of the address
	// leftBrokers are the addresses at which the ingestor has abandoned sessions, latest first. Without
	// them, a return to such a broker would look like another name for the current one.
	leftBrokers []string
}

func (m mqttSessions) identity() []byte {
	words := []string{"mqtt", strconv.Itoa(m.count), m.name, m.broker}
	return []byte(strings.Join(append(words, m.leftBrokers...), " "))
}

// parseMQTTSessions returns no sessions for an identity that is empty or from another connector.
func parseMQTTSessions(identity []byte) mqttSessions {
	words := strings.Fields(string(identity))
	if len(words) < 4 || words[0] != "mqtt" {
		return mqttSessions{}
	}
	count, _ := strconv.Atoi(words[1])
	return mqttSessions{count: count, name: words[2], broker: words[3], leftBrokers: words[4:]}
}

// checkSession reports the messages that are lost with a session, and sets the source's identity.
func (c *mqttConsumer) checkSession(id string, persistent bool) {
	s := c.source
	r := s.request
	before := parseMQTTSessions(r.Identity)
	now := mqttSessions{
		name:        shortHash(cmp.Or(r.Client["client_id"], shortHash(r.ID, r.Options["topic"]))),
		broker:      shortHash(s.link.name),
		leftBrokers: before.leftBrokers,
	}
	if persistent {
		now.count = r.Instances
		s.expectBacklog(c.resumed)
		c.checkExpiry(id)
	}

	// A new address that has the session is another name for the same broker, unless it was left earlier.
	moved := before.count > 0 && now.broker != before.broker &&
		(!c.resumed || slices.Contains(before.leftBrokers, now.broker))
	if moved {
		now.leftBrokers = append([]string{before.broker}, before.leftBrokers...)
		now.leftBrokers = now.leftBrokers[:min(len(now.leftBrokers), maxLeftBrokers)]
	}
	s.opened.Identity = now.identity()

	sameSessions := !moved && now.name == before.name
	if r.Instance == 0 && before.count > 0 {
		c.reportAbandoned(sameSessions, before.count, now.count)
	}
	switch {
	case c.resumed || !persistent:
	case sameSessions && r.Instance < before.count:
		s.gap(fmt.Sprintf("the broker has lost the session %q, and with it the messages since the last connection", id), 0)
	default:
		s.log.Info("starting a new session", "client_id", id)
	}
}

// reportAbandoned reports the persistent sessions that the ingestor no longer reads, given their number
// before and after a change of its definition.
func (c *mqttConsumer) reportAbandoned(sameSessions bool, before, now int) {
	const changed = "the topic, client_id or address has changed, so "
	switch {
	case !sameSessions && c.resumed:
		c.source.gap(changed+"this is an older session, which may repeat messages; any messages that wait in "+
			"the previous one are not read", 0)
	case !sameSessions:
		c.source.gap(changed+"this is a new session; any messages that wait in the previous one are not read", 0)
	case now == 0:
		c.source.gap("SESSION CLEAN has discarded the persistent session, with any messages that waited in it", 0)
	case now < before:
		c.source.gap(fmt.Sprintf("INSTANCES was lowered from %d to %d; any messages that wait in the sessions of the "+
			"removed instances are not read", before, now), 0)
	}
}

// checkExpiry warns if the broker will let a persistent session expire.
func (c *mqttConsumer) checkExpiry(id string) {
	if expiry := c.server.SessionExpiryInterval; expiry != nil && *expiry != math.MaxUint32 {
		c.source.log.Warn("the broker has shortened the expiry of the session; a longer outage loses messages",
			"client_id", id, "expiry", time.Duration(*expiry)*time.Second)
	}
}
