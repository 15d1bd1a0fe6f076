// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// defaultLingerBytes bounds the waiting rows if a client sets a linger time but no batch size.
const defaultLingerBytes = 1 << 20

// Linger makes an emitter with FLUSH IMMEDIATE wait for more rows, in physical time. The zero value
// does not wait.
type Linger struct {
	// Max is the longest wait after the first row.
	Max time.Duration
	// PerRow, if not zero, limits the wait to this much for each row that the emitter holds.
	PerRow time.Duration
	// MaxBytes is the size of the held rows at which the wait ends.
	MaxBytes int64
}

// Wait returns how long after the first of them a number of rows are published.
func (l Linger) Wait(rows int) time.Duration {
	if l.PerRow == 0 {
		return l.Max
	}
	return min(l.Max, time.Duration(rows)*l.PerRow)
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
