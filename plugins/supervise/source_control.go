// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/connector"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

const (
	// reportEvery is how often a source is asked for its status.
	reportEvery = time.Second
	// failuresPerFrame and maxFailureReason keep a control frame near 1 MiB.
	failuresPerFrame = 1024
	maxFailureReason = 1024
)

var _ connector.SourceControl = (*sourceSession)(nil)

var intakes = [...]pluginv1.Control_Intake{
	connector.Reading: pluginv1.Control_READ, connector.Held: pluginv1.Control_HOLD, connector.Paused: pluginv1.Control_PAUSE,
}

// SetIntake implements connector.SourceControl.
func (s *sourceSession) SetIntake(intake connector.Intake) {
	s.box.put(note{kind: noteControl, control: &pluginv1.Control{Intake: intakes[intake]}})
}

// Fail implements connector.SourceControl.
func (s *sourceSession) Fail(epoch uint64, failures []connector.Failure) {
	for part := range slices.Chunk(failures, failuresPerFrame) {
		m := &pluginv1.Control{}
		for _, f := range part {
			reason := strings.ToValidUTF8(f.Reason[:min(len(f.Reason), maxFailureReason)], "")
			m.Failures = append(m.Failures, &pluginv1.Failure{Position: f.Position, Invalid: f.Invalid, Reason: reason})
		}
		s.box.put(note{kind: noteControl, epoch: epoch, control: m})
	}
}

// Poll implements connector.SourceControl.
func (s *sourceSession) Poll(epoch uint64, scheduled vtime.Logical) {
	ns := scheduled.NS()
	s.box.put(note{kind: noteControl, epoch: epoch, control: &pluginv1.Control{Poll: &ns}})
}

func (s *sourceSession) handleControl(n note) {
	if intake := n.control.GetIntake(); intake != pluginv1.Control_UNCHANGED {
		s.intake = intake
		s.sendIntake()
	} else if n.epoch == s.epoch {
		s.sendControl(n.control)
	}
}

// sendIntake leaves out sources that credit alone holds back well enough. A followed file, for one,
// has to keep track of rotations during a pause.
func (s *sourceSession) sendIntake() {
	if s.channel == 0 {
		return
	}
	terms := s.link.terms.Source
	if s.abilities.storesPositions || terms.Polled || len(terms.Quiesce) > 0 {
		s.sendControl(&pluginv1.Control{Intake: s.intake})
	}
}

func (s *sourceSession) sendControl(m *pluginv1.Control) {
	if s.channel == 0 || !s.abilities.extended {
		return
	}
	body, err := proto.Marshal(m)
	if err == nil {
		err = s.link.conn.Write(wire.Header{Kind: wire.KindControl, Channel: s.channel}, body)
	}
	s.written(err)
}

// requestReport asks a source for its status, and arms the alarm to do so again.
func (s *sourceSession) requestReport() {
	if s.abilities.reports && s.channel != 0 {
		s.alarm.Reset(reportEvery)
		s.armed = true
		s.sendControl(&pluginv1.Control{Report: true, Upgrading: s.p.options.Upgrading()})
	}
}

// closeSource closes the channel. A source that stores its positions first gets every acknowledgement
// sent so far, which the call could otherwise overtake.
func (s *sourceSession) closeSource() error {
	if s.abilities.storesPositions && !s.plan.Lease.Lapsed() {
		if s.sendControl(&pluginv1.Control{Last: true}); s.channel != 0 {
			ctx, cancel := osclock.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			channel := s.channel
			s.channel = 0
			return s.link.callClose(ctx, &pluginv1.CloseRequest{Channel: channel, AfterLast: true}, nil)
		}
	}
	return s.closeChannel(context.Background())
}
