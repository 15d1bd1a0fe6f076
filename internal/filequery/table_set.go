// SPDX-License-Identifier: Apache-2.0

package filequery

import (
	"context"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
)

// A tableSet has the tables of a query. It implements query.Snapshot.
//
// A table is loaded before the query starts if it passes join keys to later ones, or has several scans. The rows
// that some scan needs are then cached, as far as they fit. Any other table is streamed from its source. For example,
// in a join of a few customers with their orders, the customers are loaded, and the orders with their keys are
// streamed.
type tableSet struct {
	config Config
	tables map[ident.Name]*table
	// order has the tables in the order in which they are loaded.
	order []ident.Name
	// cacheRoom is the memory that is left for cached rows, in bytes.
	cacheRoom int64
}

func newTableSet(c Config, plan *exec.Plan) (*tableSet, error) {
	s := &tableSet{config: c, tables: map[ident.Name]*table{}, cacheRoom: c.MemoryBytes / 2}
	for _, ingestor := range model.Plans[model.Ingestor](c.Graph) {
		t, err := newTable(c, ingestor, plan)
		if err != nil {
			return nil, err
		}
		s.tables[ingestor.Ref.Name] = t
		s.order = append(s.order, ingestor.Ref.Name)
	}
	if c.Schedule != nil {
		s.order = c.Schedule.Order()
	}
	return s, nil
}

// load reads the tables that are not streamed.
func (s *tableSet) load(ctx context.Context) (err error) {
	schedule := s.config.Schedule
	for i, name := range s.order {
		t := s.tables[name]
		if schedule != nil { // the table before it has been loaded
			t.joinKeys, err = schedule.Await(ctx, name, func() joinfilter.Progress { return joinfilter.Complete })
			if err != nil {
				return err
			}
		}
		passesKeys := schedule != nil && i < len(s.order)-1
		if !passesKeys && t.scans <= 1 {
			continue
		}
		if err := t.load(ctx, s.cacheRoom, passesKeys); err != nil {
			return err
		}
		s.cacheRoom -= t.cachedBytes
	}
	return nil
}

// checkUnread reads the tables that the query has not read to their end, because the view would.
func (s *tableSet) checkUnread(ctx context.Context) error {
	for _, name := range s.order {
		if err := s.tables[name].checkUnread(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Scan implements query.Snapshot.
func (s *tableSet) Scan(ctx context.Context, scan query.Scan) (query.Rows, error) {
	t := s.tables[scan.Relation]
	if t == nil {
		return nil, errNeedsView
	}
	return t.scan(ctx, scan.Fields)
}

// Now implements query.Snapshot.
func (s *tableSet) Now() vtime.Logical { return s.config.Now }

// The other methods of query.Snapshot concern stored rows.

func (*tableSet) Epoch(ident.Name) epoch.Number           { return 0 }
func (*tableSet) Await(context.Context, ident.Name) error { return nil }
func (*tableSet) LoadFault(ident.Name) string             { return "" }
func (*tableSet) HeldBack(ident.Name) string              { return "" }
func (*tableSet) Release()                                {}
