// SPDX-License-Identifier: Apache-2.0

package oauthtoken

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/oauth2"
)

func TestTokenRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var next string // empty while the endpoint is down
		var lifetime time.Duration
		cache := tokenCache{fetch: func(context.Context) (*oauth2.Token, error) {
			if next == "" {
				return nil, errors.New("down")
			}
			token := &oauth2.Token{AccessToken: next}
			if lifetime > 0 {
				token.Expiry = time.Now().Add(lifetime)
			}
			return token, nil
		}}
		for i, step := range []struct {
			wait, lifetime time.Duration
			next, want     string
		}{
			{0, time.Hour, "a", "a"},
			{45 * time.Minute, time.Hour, "b", "a"},
			{5 * time.Minute, time.Hour, "b", "b"},
			{50 * time.Minute, 0, "", "b"},
			{11 * time.Minute, 0, "", ""},
			{0, 0, "c", "c"},
			{time.Minute, 0, "d", "d"},
		} {
			time.Sleep(step.wait)
			next, lifetime = step.next, step.lifetime
			got, err := cache.get(t.Context())
			if got != step.want || (err != nil) != (got == "") {
				t.Errorf("step %d: got %q, %v, want %q", i, got, err, step.want)
			}
		}
	})
}
