// SPDX-License-Identifier: Apache-2.0

package ingestor

import "sync"

// failureCounter counts the source failures of all instances. It is safe for concurrent use.
type failureCounter struct {
	mu         sync.Mutex
	count      uint64
	lastReason string
}

func (c *failureCounter) add(reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count++
	c.lastReason = reason
}

// Failures returns how often the source has failed, and the last reason. Recovery clears neither.
func (in *Ingestor) Failures() (count uint64, lastReason string) {
	in.failures.mu.Lock()
	defer in.failures.mu.Unlock()
	return in.failures.count, in.failures.lastReason
}
