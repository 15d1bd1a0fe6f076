// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
)

const (
	// catchUpInterval is how long a unit keeps its watermark while it works through a backlog.
	catchUpInterval = 100 * time.Millisecond
	// There is a backlog if event time runs catchUpSpeed times as fast as the domain clock.
	catchUpSpeed = 10
	// catchUpTimers is the number of an operator's timers in one step below which waiting saves nothing.
	catchUpTimers = 256
)

// catchUp limits how often a unit advances its watermark during a backlog. Almost every commit would
// then fire the timer of every branch, and a timer costs about as much for one window as for several.
// A live stream is never delayed, because its event time follows the clock.
type catchUp struct {
	// watermark and now are those of the last step that fired timers in event time, if fired is set.
	watermark, now int64
	fired          bool
	// until is when the delay ends, if delayed is set.
	until   vtime.Mono
	delayed bool
}

// observe records a step that fired timers in event time, with an estimate of their number in all units.
func (c *catchUp) observe(timers int, watermark, now int64, mono vtime.Mono) {
	if c.fired && watermark == c.watermark { // the step continues the previous one
		return
	}
	if c.fired && timers >= catchUpTimers && uint64(watermark-c.watermark)/catchUpSpeed > uint64(now-c.now) {
		c.until, c.delayed = mono.Add(catchUpInterval), true
	}
	c.watermark, c.now, c.fired = watermark, now, true
}

// delaysWatermark reports whether the unit keeps its watermark for now, and otherwise ends the delay. To
// the machine, a delay looks like a slower source.
//
// There is none when the sources have nothing more to read. Nor is there one if a branch may be evicted,
// because windows that the watermark has passed must not be emitted as partial.
func (u *unit) delaysWatermark(l *lanes.Lane, now vtime.Logical) bool {
	c := &u.catchUp
	if c.delayed {
		_, limit := u.op.lifetime()
		mayEvict := limit > 0 || u.read().nextDomain <= now.NS()
		c.delayed = l.Now().Before(c.until) && !u.progress.Final && !u.progress.Idle && !mayEvict
	}
	return c.delayed
}
