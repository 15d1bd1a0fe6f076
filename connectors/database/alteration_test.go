// SPDX-License-Identifier: Apache-2.0

package database

import (
	"context"
	"errors"
	"testing"
)

func TestAlterationOutlastsAttemptsButNotItsSink(t *testing.T) {
	started := make(chan context.Context, 2)
	closed := errors.New("closed")
	a := NewAlteration(NewFormerTypes("t", nil), func(ctx context.Context) error {
		started <- ctx
		<-ctx.Done()
		return closed
	})
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	for range 2 {
		if a.Wait(expired) == nil {
			t.Fatal("an attempt may write during the alteration")
		}
	}
	if (<-started).Err() != nil {
		t.Error("the alteration has ended with an attempt")
	}
	a.Close()
	if err := a.Wait(t.Context()); !errors.Is(err, closed) || len(started) > 0 {
		t.Errorf("got %v and %d further runs", err, len(started))
	}
}
