// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"testing"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

type pausedSource struct {
	Source
	paused bool
}

func (s *pausedSource) Pause(_ context.Context, paused bool) error {
	s.paused = paused
	return nil
}

// A busy source finds the pause of an ALTER and the request to close at the same time.
func TestPauseArrivesWithTheLastFrame(t *testing.T) {
	source := new(pausedSource)
	c := newSourceChannel(t.Context(), nil, 1, &guard{source: source}, nil)
	c.mu.requests = requests{intake: pluginv1.Control_PAUSE, last: true}
	if err := c.loop(); err != nil || !source.paused {
		t.Errorf("paused: %t, error: %v", source.paused, err)
	}
}
