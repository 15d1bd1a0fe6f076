// SPDX-License-Identifier: Apache-2.0

package client

// keepClocks reconnects whenever a followed clock has lost its session, until Close.
func (c *Client) keepClocks() {
	for {
		select {
		case <-c.following.losses:
		case <-c.life.Done():
			return
		}
		for delay := (backoff{}); c.following.wantsSession() && c.lost(); {
			_, _ = c.session(c.life) // loggedIn hears of the one failure that matters
			if !delay.wait(c.life) {
				return
			}
		}
	}
}

// wantsSession says that a clock waits to be restored and that a login may be tried: a refused password is not sent again unasked.
func (f *following) wantsSession() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.refusedLogin == nil && f.interruptedLocked()
}

// loggedIn takes the result of an attempt to reconnect. Refused credentials stand until some call of the program gets in again.
func (f *following) loggedIn(failed *Error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case failed == nil:
		f.mu.refusedLogin = nil
	case failed.Kind == ErrAuthentication:
		f.mu.refusedLogin = failure(failed.Kind, failed.Detail, failed.Cause)
	}
	f.wakeLocked()
}

// lockedOut is the refusal of the credentials, once the events before it are taken.
func (f *following) lockedOut() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.refusedLogin == nil || len(f.mu.line) > 0 {
		return nil
	}
	refused := *f.mu.refusedLogin
	return &refused
}
