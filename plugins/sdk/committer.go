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
