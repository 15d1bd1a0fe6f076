// SPDX-License-Identifier: Apache-2.0

package ingestor

import "github.com/nervix-go/nervix/host/lanes"

// Moving is Busy without the rows that other nodes have: rows wait in a route, or a position is not durable yet. It must not be called on a lane.
func (i *Ingestor) Moving() (moving bool) {
	i.onLane(func(*lanes.Lane) { moving = !i.closed && i.moving() })
	return moving
}

func (i *Ingestor) moving() bool {
	return i.alive.Len() > 0 || i.parked > 0 || i.commit.writing || i.commit.count > 0 && !i.commit.failed
}

// Full says that PARALLEL MAX lets no further row in before the oldest has settled. It must not be called on a lane.
func (i *Ingestor) Full() (full bool) {
	i.onLane(func(*lanes.Lane) { full = int64(i.window.Volatile()) >= i.rowCredit() })
	return full
}
