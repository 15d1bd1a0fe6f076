// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
)

// TokenSize is the length of a commit token in bytes. A token is a generation, a counter and a
// random part, each a big-endian 64-bit integer. The counter rises by one with each commit of a
// generation, so competing successors of a token differ only in their random part.
const TokenSize = 24

// ErrTokenMismatch means that a sink did not commit because it no longer has the previous token.
var ErrTokenMismatch = errors.New("the sink's commit token has changed")

// Committer is implemented by sinks that support MODE EXACTLY ONCE. Such a sink also sets Tokens
// in its descriptor. It stores one token for each SinkRequest.ID, atomically with the rows.
//
// When SinkRequest.ExactlyOnce is set, Publish only stages payloads, as for a [Stager], and the
// host calls CommitToken in place of Commit. Otherwise the host calls neither of these methods.
// Exactly the payloads that Publish reports as delivered must be staged. Every error of Publish is
// treated as if it were wrapped by [Reopen], and Close discards what is staged.
type Committer interface {
	// Token returns the stored token, or nil if there is none. The host calls it after Open.
	// expected is the last token that the host knows to be committed, or nil. It is only a hint,
	// for sinks that must search for the token.
	Token(ctx context.Context, expected []byte) ([]byte, error)

	// CommitToken atomically publishes the staged payloads, of which there may be none, and
	// replaces the token with next. If the stored token is not previous, it publishes nothing and
	// returns [ErrTokenMismatch]. An empty previous means that no token is stored.
	//
	// After any error the host closes the sink, opens another and reads the token to learn
	// whether the commit took effect.
	CommitToken(ctx context.Context, previous, next []byte) error
}

var errNoTokens = Definitive(errors.New("the sink does not support MODE EXACTLY ONCE"))

func readToken(ctx context.Context, s Sink, expected []byte) ([]byte, error) {
	committer, ok := s.(Committer)
	if !ok {
		return nil, errNoTokens
	}
	return committer.Token(ctx, expected)
}

func commitToken(ctx context.Context, s Sink, previous, next []byte) error {
	committer, ok := s.(Committer)
	if !ok {
		return errNoTokens
	}
	return committer.CommitToken(ctx, previous, next)
}

func (s leasedSink) Token(ctx context.Context, expected []byte) (token []byte, err error) {
	err = s.lease.call(ctx, func(ctx context.Context) error {
		token, err = readToken(ctx, s.sink, expected)
		return err
	})
	return token, err
}

func (s leasedSink) CommitToken(ctx context.Context, previous, next []byte) error {
	return s.lease.call(ctx, func(ctx context.Context) error { return commitToken(ctx, s.sink, previous, next) })
}
