// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"

	"github.com/nervix-go/nervix/host/operator/connector"
)

// tokenChecks returns the checks of sdk.Committer, if the descriptor declares it.
func (s *sink) tokenChecks() []check {
	if s.descriptor.Sink == nil || !s.descriptor.Sink.Tokens {
		return nil
	}
	return []check{
		{"sink.token", "a commit without records stores its token", "", s.checkEmptyCommit},
		{"sink.commit", "committed records and their token survive SIGKILL", "", s.checkCommit},
		{"sink.abort", "records that were only staged never arrive", "", s.checkAbort},
		{"sink.compare", "a commit with another previous token changes nothing", "", s.checkCompare},
		{"sink.fence", "of two sinks that have read a token, only one can replace it", "", s.checkFence},
	}
}

func (s *sink) checkEmptyCommit(ctx context.Context) error {
	s.exactlyOnce, s.firstExact = true, s.next
	if err := s.reopen(ctx); err != nil {
		return err
	}
	if err := s.commitToken(ctx, "", nextToken("")); err != nil {
		return err
	}
	return s.reopen(ctx)
}

func (s *sink) checkCommit(ctx context.Context) error {
	if s.Reject != "" { // in the second attempt, so that its rejection must spare the first
		s.bad = map[int]bool{s.next + attemptRecords*3/2: false}
	}
	for range 2 {
		if err := s.stageAndCommit(ctx, s.token); err != nil {
			return err
		}
	}
	if err := s.crash(ctx); err != nil {
		return err
	}
	return s.checkExactOutput(ctx)
}

func (s *sink) checkAbort(ctx context.Context) error {
	for _, discard := range []func(context.Context) error{s.reopen, s.crash} {
		if err := s.stage(ctx); err != nil {
			return err
		}
		if err := discard(ctx); err != nil {
			return err
		}
	}
	return s.checkExactOutput(ctx)
}

func (s *sink) checkCompare(ctx context.Context) error {
	sibling := []byte(s.token) // differs only in its random part
	sibling[len(sibling)-1]++
	for _, previous := range []string{string(sibling), ""} {
		if s.stageAndCommit(ctx, previous) == nil {
			return fmt.Errorf("the commit succeeded although the stored token was not %s", showToken(previous))
		}
		if err := s.reopen(ctx); err != nil {
			return err
		}
	}
	return s.checkExactOutput(ctx)
}

// checkFence lets a successor begin a new generation while the former owner's sink is still open. The
// successor may fail, because a sink may lock its destination.
func (s *sink) checkFence(ctx context.Context) error {
	previous := s.token
	successor := &sink{subject: s.subject, exactlyOnce: true, token: previous}
	if err := successor.open(ctx); err != nil {
		return err
	}
	var err error
	for err == nil && successor.status.State != connector.Open && successor.trouble == "" {
		_, err = successor.receive(ctx)
	}
	replaced := successor.status.State == connector.Open && successor.commitToken(ctx, previous, nextToken("")) == nil
	if err := successor.close(ctx); err != nil {
		return err
	}
	s.token = successor.token
	err = s.stageAndCommit(ctx, previous)
	if err == nil && replaced {
		return errors.New("both commits succeeded; compare the token in the destination, not in memory")
	}
	if err := s.reopen(ctx); err != nil {
		return err
	}
	return s.checkExactOutput(ctx)
}

// nextToken returns a successor of a token, or the first token of a new generation if previous is empty.
func nextToken(previous string) string {
	generation, counter := rand.Uint64(), uint64(0)
	if previous != "" {
		generation = binary.BigEndian.Uint64([]byte(previous))
		counter = binary.BigEndian.Uint64([]byte(previous[8:])) + 1
	}
	token, _ := binary.Append(nil, binary.BigEndian, []uint64{generation, counter, rand.Uint64()})
	return string(token)
}

func showToken(token string) string { return cmp.Or(fmt.Sprintf("%x", token), "empty") }

// reopen replaces the session, and requires the new one to find the last committed token.
func (s *sink) reopen(ctx context.Context) error {
	_ = s.close(ctx) // the connector may have been killed
	if err := s.open(ctx); err != nil {
		return err
	}
	if err := s.awaitOpen(ctx); err != nil {
		return err
	}
	if s.status.Token != s.token {
		return fmt.Errorf("the stored token is %s, but must be %s", showToken(s.status.Token), showToken(s.token))
	}
	return nil
}

// crash kills the connector and reopens the sink.
func (s *sink) crash(ctx context.Context) error {
	err := s.signal(syscall.SIGKILL)
	for err == nil && s.status.State == connector.Open {
		_, err = s.receive(ctx)
	}
	if err != nil {
		return err
	}
	return s.reopen(ctx)
}

// stage offers attemptRecords new records until each has an answer. It does not retry after a failure.
func (s *sink) stage(ctx context.Context) error {
	session := s.session.(connector.TokenSession)
	for unanswered := s.newRecords(attemptRecords); len(unanswered) > 0; {
		batch := s.batch(unanswered, "exactly once")
		answers, err := s.try(ctx, func() { session.Stage(s.status.Epoch, s.attempt, batch) })
		batch.Release()
		if err := cmp.Or(err, answers.failure); err != nil {
			return err
		}
		unanswered, err = s.applyAnswers(unanswered, answers.list)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *sink) commitToken(ctx context.Context, previous, next string) error {
	session := s.session.(connector.TokenSession)
	answer, err := s.try(ctx, func() { session.CommitToken(s.status.Epoch, s.attempt, previous, next) })
	if err := cmp.Or(err, answer.failure); err != nil {
		return err
	}
	s.token = next
	return nil
}

// stageAndCommit makes one commit with the records of two attempts.
func (s *sink) stageAndCommit(ctx context.Context, previous string) error {
	const attempts = 2
	for range attempts {
		if err := s.stage(ctx); err != nil {
			return err
		}
	}
	if err := s.commitToken(ctx, previous, nextToken(previous)); err != nil {
		return err
	}
	s.markDelivered(attempts * attemptRecords)
	return nil
}

// checkExactOutput requires each committed record once, and no other. It first commits more records,
// whose arrival shows that read has caught up, and which may carry leftovers with them.
func (s *sink) checkExactOutput(ctx context.Context) error {
	if err := s.stageAndCommit(ctx, s.token); err != nil {
		return err
	}
	if err := s.awaitOutput(ctx); err != nil {
		return err
	}
	seen := map[int]bool{}
	for _, n := range s.numbers(s.output) {
		switch {
		case n < s.firstExact:
		case seen[n]:
			return fmt.Errorf("record %d arrived twice", n)
		case !slices.Contains(s.delivered, n):
			return fmt.Errorf("read prints record %d, which was never committed", n)
		}
		seen[n] = true
	}
	return nil
}
