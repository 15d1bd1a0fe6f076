// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/nervix-go/nervix/host/operator/connector"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// receiveNotice replaces the sink's warnings with those of a notice frame.
func (s *sinkSession) receiveNotice(f frame) {
	var notice pluginv1.SinkNotice
	if f.body != nil { // an empty notice clears them
		if err := proto.Unmarshal(f.body.Bytes(), &notice); err != nil {
			s.violated(fmt.Errorf("an invalid notice: %w", err))
			return
		}
	}
	warnings := notice.Warnings[:min(len(notice.Warnings), wire.MaxWarnings)]
	for i, text := range warnings {
		text = s.p.secrets.Redact(text)
		warnings[i] = strings.ToValidUTF8(text[:min(len(text), wire.MaxWarningBytes)], "")
	}
	s.setWarnings(warnings)
}

func (s *sinkSession) setWarnings(warnings []string) {
	receiver, ok := s.events.(connector.SinkWarningEvents)
	if ok && !slices.Equal(warnings, s.warnings) {
		s.warnings = warnings
		s.emit(func() { receiver.SinkWarnings(warnings) })
	}
}
