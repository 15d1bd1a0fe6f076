// SPDX-License-Identifier: Apache-2.0

package ack_test

import (
	"errors"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func TestAbandonedDeliveryIsReportedOnce(t *testing.T) {
	w, now := ack.NewWindow(time.Minute, time.Second, time.Second), vtime.MonoFromNS(1)
	w.Abandon = true
	token, _ := w.Arrive([]byte("a"))
	w.Expect(token, token)
	w.Fail(token, errors.New("first"), true, now)
	w.Fail(token, errors.New("second"), true, now)
	w.Seal(token)
	given := w.Abandoned()
	if len(given) != 1 || string(given[0].Position) != "a" || given[0].Reason.Error() != "first" || w.Abandoned() != nil {
		t.Errorf("abandoned %v", given)
	}
	if _, count := w.Advance(); count != 1 || w.Unresolved() != 0 || w.Due(now.Add(time.Hour)) != nil {
		t.Errorf("advanced by %d, %d unresolved", count, w.Unresolved())
	}
}

func TestDeliveryWithAnInvalidRowWaitsForItsOtherRows(t *testing.T) {
	invalid, lost := errors.New("invalid"), errors.New("lost")
	for _, want := range []error{invalid, lost} {
		w, now := ack.NewWindow(time.Minute, time.Second, time.Second), vtime.MonoFromNS(1)
		w.Abandon = true
		w.Invalid = func(reason error) bool { return reason == invalid }
		token, _ := w.Arrive([]byte("a"))
		w.Fail(token, invalid, true, now)
		w.Expect(token)
		w.Seal(token)
		valid := ack.NewBlock(nil, []uint64{token}, now.NS())
		w.Begin(valid)
		if _, count := w.Advance(); count != 0 || w.Abandoned() != nil {
			t.Fatal("the delivery has ended before its valid row")
		}
		if want == lost {
			w.Fail(token, lost, true, now)
		}
		w.Settled(valid, now)
		given := w.Abandoned()
		if _, count := w.Advance(); count != 1 || len(given) != 1 || given[0].Reason != want {
			t.Errorf("advanced by %d and abandoned %v, want one that is %v", count, given, want)
		}
	}
}

// A partition that is revoked and assigned again can deliver one position twice.
func TestEqualPositionsAreRejectedInTurn(t *testing.T) {
	w, now := ack.NewWindow(time.Minute, time.Second, time.Second), vtime.MonoFromNS(1)
	for range 2 {
		token, _ := w.Arrive([]byte("a"))
		w.Fail(token, errors.New("bad"), true, now)
	}
	for range 2 {
		now = now.Add(time.Second)
		if due := w.Due(now); len(due) != 1 {
			t.Fatalf("%d deliveries are due", len(due))
		}
		w.Withdraw([]byte("a"))
		w.Withdraw([]byte("a"))
		if _, count := w.Advance(); count != 1 {
			t.Fatalf("advanced by %d", count)
		}
	}
}
