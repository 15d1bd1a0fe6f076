// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// applyWritten applies a change from the write log, whose record key is tag.
//
// These changes need no order. The log lets a key change only once in an epoch, and an epoch ends
// only when all its changes are applied. A transaction that truncates is the only one of its epoch
// on this table. All its changes carry one new number, so whichever arrives first truncates.
func (m *machine) applyWritten(s *stateful.Step, c *change, tag string) {
	if tag != m.plan.Changes.WriteTag {
		return
	}
	if truncation := (version{recordTime: int64(c.number)}); c.number != 0 && truncation != m.header.truncation {
		m.truncate(truncation)
	}
	switch c.op {
	case descriptor.OpUpsert:
		m.write(s, m.entry(s, c.key), c)
	case descriptor.OpDelete:
		m.write(s, m.entry(s, c.key), &change{key: c.key})
	}
}
