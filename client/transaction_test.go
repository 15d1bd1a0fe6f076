// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/wire"
)

// TestACommandThatWasGivenUpDoesNotHideALostTransaction: neither the next command nor the repetition may run by itself on the next session.
func TestACommandThatWasGivenUpDoesNotHideALostTransaction(t *testing.T) {
	givenUp := Command{Text: "DROP a", Reference: NewReference()}
	for next, want := range map[Command]error{{Text: "DROP b"}: ErrTransactionLost, givenUp: ErrUncertain} {
		ctx, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		n := fake(t, func(s *fakeSession) {
			defer s.linger()
			f, _ := s.next()
			if s.number > 1 {
				s.complete(f)
				return
			}
			s.send(orderedLane, wire.ServerFrame{RequestID: f.RequestID, Body: wire.CommandOutcome{Disposition: wire.DispositionCompleted,
				Reference: f.Body.(wire.CommandRequest).Reference, Transaction: wire.Transaction{State: wire.TransactionOpen, Reference: NewReference()}}})
			s.next()
			giveUp()
		})
		c := n.dial(t, func(c *Config) { c.CancelWait = time.Millisecond })
		if _, err := c.Execute(ctx, Command{Text: "BEGIN"}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Execute(ctx, givenUp); !errors.Is(err, ErrUncertain) || strings.Contains(err.Error(), "is lost") {
			t.Errorf("the session lives, and the error is %v", err)
		}
		c.mu.current.fail(failure(ErrConnect, "connection lost", nil))
		if _, err := c.Execute(t.Context(), next); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", next.Text, err, want)
		}
	}
}
