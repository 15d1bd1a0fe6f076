// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
)

// recordTable has the durable records of a domain. It counts the references to each, so that finding those of
// dropped tables does not take a visit to all others. A record is referred to by the operator whose
// epoch.Operator.Table names it, and by the records that follow it.
type recordTable struct {
	byName map[string]epoch.Record
	// references has no zeros. unreferenced has the names that are only in byName.
	references   map[string]int
	unreferenced map[string]bool
}

func newRecordTable(records map[string]epoch.Record) *recordTable {
	t := &recordTable{make(map[string]epoch.Record, len(records)), make(map[string]int), make(map[string]bool)}
	t.put(records)
	return t
}

// put adds or replaces records.
func (t *recordTable) put(records map[string]epoch.Record) {
	for name, r := range records {
		t.refer(r.Follows, 1)
		t.refer(t.byName[name].Follows, -1)
		t.byName[name] = r
		if t.references[name] == 0 {
			t.unreferenced[name] = true
		}
	}
}

// refer changes the number of references to a record, which need not exist. It ignores an empty name.
func (t *recordTable) refer(name string, change int) {
	if name == "" {
		return
	}
	t.references[name] += change
	if t.references[name] != 0 {
		delete(t.unreferenced, name)
		return
	}
	delete(t.references, name)
	if _, exists := t.byName[name]; exists {
		t.unreferenced[name] = true
	}
}

// replaceGroup replaces the references of one group with those of another. Either may be empty.
func (t *recordTable) replaceGroup(old, next *epoch.Group) {
	for name := range hashtrie.Changed(old.Operators, next.Operators) {
		t.refer(next.Operators.At(name).Table, 1)
		t.refer(old.Operators.At(name).Table, -1)
	}
}

// collect removes the records without references, except for the kept ones. It returns a zero record for each.
func (t *recordTable) collect(kept map[string]bool) map[string]epoch.Record {
	removed := make(map[string]epoch.Record)
	for again := true; again; {
		again = false
		for name := range t.unreferenced {
			if kept[name] {
				continue
			}
			followed := t.byName[name].Follows
			delete(t.byName, name)
			delete(t.unreferenced, name)
			t.refer(followed, -1)
			removed[name], again = epoch.Record{}, true
		}
	}
	return removed
}
