// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// defaultLingerBytes bounds the waiting rows if a client sets a linger time but no batch size.
	defaultLingerBytes = 1 << 20
	// maxAdaptiveLinger bounds the wait after a slow flush.
	maxAdaptiveLinger = 5 * time.Second
)

// Linger makes an emitter with FLUSH IMMEDIATE wait for more rows, in physical time. The zero value
// does not wait.
type Linger struct {
	// Max is the wait after the first row.
	Max time.Duration
	// PerRow, if not zero, makes the wait adaptive. It is then at most this much for each held row, and
	// can exceed Max after a slow flush, so that the next one spreads its cost over more rows.
	PerRow time.Duration
	// MaxBytes is the size of the held rows at which the wait ends.
	MaxBytes int64
}

// Wait returns how long after the first of them a number of rows are published. lastFlush is how long
// the sink took for the previous ones.
func (l Linger) Wait(rows int, lastFlush time.Duration) time.Duration {
	if l.PerRow == 0 {
		return l.Max
	}
	return min(time.Duration(rows)*l.PerRow, max(l.Max, lastFlush), maxAdaptiveLinger)
}

// clientLinger returns the wait that a client's validated CONFIG asks for.
func clientLinger(config map[string]string, traits descriptor.Traits) Linger {
	milliseconds, _ := strconv.ParseInt(config[traits.LingerKey], 10, 32)
	if milliseconds <= 0 {
		return Linger{}
	}
	bytes, _ := strconv.ParseInt(config[traits.BatchBytesKey], 10, 32)
	return Linger{Max: time.Duration(milliseconds) * time.Millisecond, MaxBytes: cmp.Or(bytes, defaultLingerBytes)}
}
