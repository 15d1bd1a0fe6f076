// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// maxLearned bounds the addresses that are taken from a node.
const maxLearned = 32

// firstHandshake is how long one of several servers may stay silent before the next is tried.
const firstHandshake = time.Second

// connect makes one session. Of several servers each gets a short try, so that a frozen one costs little, and then those that were silent get
// ConnectTimeout. When all fail the error tells each with its reason. A refused password is not tried elsewhere.
func (c *Client) connect(ctx context.Context, lost *session) (*session, *Error) {
	line := c.order(lost)
	servers := len(line)
	if servers == 1 {
		return c.connectServer(ctx, line[0], c.config.ConnectTimeout)
	}
	var failures []*Error
	for i := 0; i < len(line); i++ {
		handshake := c.config.ConnectTimeout
		if i < servers {
			handshake = min(handshake, firstHandshake)
		}
		s, failed := c.connectServer(ctx, line[i], handshake)
		switch {
		case failed == nil || errors.Is(failed, ErrAuthentication):
			return s, failed
		case errors.Is(failed, errSilent) && handshake < c.config.ConnectTimeout:
			line = append(line, line[i])
		default:
			failed.Detail = strings.TrimSuffix(line[i].String()+": "+failed.Detail, ": ")
			failures = append(failures, failed)
		}
	}
	return nil, noServer(failures)
}

// order is that in which the servers are tried: those of the configuration, the learned ones, and that of the lost session, if there is one.
// Each group goes by chance, so that the clients of a lost node spread over the others.
func (c *Client) order(lost *session) []Address {
	line, listed, fixed := slices.Concat(c.addresses, c.learned(lost)), len(c.addresses), 0
	if c.config.ServerFirst {
		fixed = 1
	}
	for _, group := range [][]Address{line[fixed:listed], line[listed:]} {
		rand.Shuffle(len(group), func(i, j int) { group[i], group[j] = group[j], group[i] })
	}
	if lost == nil {
		return line
	}
	return append(slices.DeleteFunc(line, func(a Address) bool { return a == lost.server }), lost.server)
}

// noServer is the error after all servers failed. Its kind is ErrConnect, unless all failed for another one.
func noServer(failures []*Error) *Error {
	all := failure(failures[0].Kind, fmt.Sprintf("none of %d servers", len(failures)), nil)
	reasons := make([]error, len(failures))
	for i, f := range failures {
		if f.Kind != all.Kind {
			all.Kind = ErrConnect
		}
		reasons[i] = f
	}
	all.Cause = errors.Join(reasons...)
	return all
}

// learned are the nodes that a session was last told of, without those of the configuration.
func (c *Client) learned(s *session) (list []Address) {
	if s == nil || c.config.OnlyListed {
		return nil
	}
	for _, text := range s.greeting().Endpoints {
		if a, err := ParseAddress(text); err == nil && len(list) < maxLearned && !slices.Contains(c.addresses, a) {
			list = append(list, a)
		}
	}
	return list
}

// hasChoice says that another server could be tried after the loss of a session.
func (c *Client) hasChoice(s *session) bool { return len(c.addresses)+len(c.learned(s)) > 1 }
