// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/packets"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// Each step connects with the identity that the previous one has stored.
func TestMQTTSessionChanges(t *testing.T) {
	var identity []byte
	for _, step := range []struct {
		what, broker, clientID string
		instances              int // 0 for SESSION CLEAN
		resumed                bool
		wantGap                string
	}{
		{"first start", "x", "a", 1, false, ""},
		{"restart", "x", "a", 1, true, ""},
		{"another client id", "x", "b", 1, false, "a new session"},
		{"back to the first id", "x", "a", 1, true, "an older session"},
		{"another name for the broker", "y", "a", 1, true, ""},
		{"another broker", "z", "a", 1, false, "a new session"},
		{"back to the first broker", "y", "a", 1, true, "an older session"},
		{"restart after the return", "y", "a", 1, true, ""},
		{"session lost while instances are added", "y", "a", 2, false, "has lost the session"},
		{"fewer instances", "y", "a", 1, true, "lowered from 2 to 1"},
		{"clean session", "y", "a", 0, false, "has discarded"},
		{"clean session again", "y", "a", 0, false, ""},
		{"persistent session again", "y", "a", 1, false, ""},
		{"clean session with another id", "y", "b", 0, false, "a new session"},
	} {
		s := &source{log: slog.New(slog.DiscardHandler), link: &link{name: step.broker}}
		s.request = sdk.SourceRequest{
			Client: map[string]string{"client_id": step.clientID}, Instances: max(step.instances, 1), Identity: identity,
		}
		c := &mqttConsumer{source: s}
		c.server, c.resumed = new(packets.Properties), step.resumed
		c.checkSession(step.clientID, step.instances > 0)
		identity = s.opened.Identity

		gaps := s.status.gaps
		if step.wantGap == "" && len(gaps) > 0 ||
			step.wantGap != "" && (len(gaps) != 1 || !strings.Contains(gaps[0].reason, step.wantGap)) {
			t.Errorf("%s: got the gaps %v, want %q", step.what, gaps, step.wantGap)
		}
	}
}

// A broker tells only the first connection that a session or consumer is gone.
func TestGapOutlivesAFailedConnection(t *testing.T) {
	connector := recordingConnector(new(recorder))
	s := openSource(t, connector, sdk.Quiesce{})
	s.gap("the session is lost", 0)
	s.link.abort(errClosed)
	s.Close()
	s = openSource(t, connector, sdk.Quiesce{})
	if len(s.status.gaps) != 1 {
		t.Errorf("the next source has the gaps %v", s.status.gaps)
	}
}

func TestDeniedUnsubscribeIsReported(t *testing.T) {
	c := &mqttConsumer{source: new(source)}
	for reports, reason := range []byte{packets.UnsubackNoSubscriptionFound, packets.UnsubackNotAuthorized} {
		err := c.handle(&packets.Unsuback{Reasons: []byte{packets.UnsubackSuccess, reason}})
		if got := len(c.source.status.unchecked); err != nil || got != reports {
			t.Errorf("reason %#x: got %d reports and %v, want %d", reason, got, err, reports)
		}
	}
}
