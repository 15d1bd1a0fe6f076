// SPDX-License-Identifier: Apache-2.0

package casetest

import (
	"cmp"
	"fmt"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
)

// nulledValues counts the invalid values that tables have replaced by null. It is safe for concurrent use.
type nulledValues struct {
	mu      sync.Mutex
	byTable map[ident.Ref]loss.Event
}

// Record implements runtime.LossRecorder.
func (n *nulledValues) Record(table ident.Ref, u loss.Update, _ func()) (wait bool) {
	if u.Event.Kind != loss.NulledValue {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.byTable == nil {
		n.byTable = make(map[ident.Ref]loss.Event)
	}
	table.Kind = ident.KindTable // its ingestor has the same name
	earlier := n.byTable[table]
	n.byTable[table] = loss.Event{Count: earlier.Count + u.Event.Count, Cause: cmp.Or(earlier.Cause, u.Event.Cause)}
	return false
}

func (n *nulledValues) warnings() (warnings []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for table, e := range n.byTable {
		warnings = append(warnings, fmt.Sprintf("%s made %d of its values null; first cause: %s", table, e.Count, e.Cause))
	}
	return warnings
}
