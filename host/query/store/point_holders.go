// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// pointID identifies a restore point of a domain. It is sent between nodes.
type pointID struct {
	// Name is for messages. A later point may have it too.
	Name   string
	Serial uint64
}

var (
	// pointScanOperation is scanOperation for a request with a Point.
	pointScanOperation = peer.Operation{Name: "query.point_scan", Class: peer.Relay, Slots: 4096}

	nextValueRequest = peer.Request[sequenceID, nextValue]{
		Operation: peer.Operation{Name: "query.point_sequence", Class: peer.Control, Slots: 8},
	}
)

// holderList is the holders of one shard of a point, which a read tries one after the other.
type holderList struct {
	point *point
	// untried begins with the best choice. failures has a reason for each of the others.
	untried  []ident.Node
	failures []string
}

// holdersOf prefers this node, and then the holder that was up when the point was opened.
func (p *point) holdersOf(shard ident.Shard) holderList {
	list := holderList{point: p}
	for _, h := range p.listed.Holders {
		if h.Shard == shard {
			list.untried = slices.Clone(h.Nodes)
		}
	}
	for _, preferred := range []ident.Node{p.domain.Shard(shard).Owner(), p.points.store.node} {
		if i := slices.Index(list.untried, preferred); i > 0 {
			list.untried = slices.Insert(slices.Delete(list.untried, i, i+1), 0, preferred)
		}
	}
	return list
}

// try calls read with each untried holder until that succeeds. The holder stays the first of l.untried.
func (l *holderList) try(ctx context.Context, read func(ident.Node) error) error {
	for len(l.untried) > 0 {
		err := read(l.untried[0])
		if err == nil {
			return nil
		}
		if err := l.skip(ctx, err); err != nil {
			return err
		}
	}

	// A holder that has deleted the point may know of that before this node does.
	p := l.point
	if _, err := p.points.awaitListed(ctx, p.domain.Name, p.id(), 0); fault.Has(err, fault.PointUnknown) {
		return err
	}
	return newError(fault.PointUnavailable,
		"restore point '"+p.listed.Name+"' cannot be read: "+strings.Join(l.failures, "; "))
}

// skip records that the first holder has failed. It returns the error if another would fail as well.
func (l *holderList) skip(ctx context.Context, err error) error {
	reason := restorepoint.Cause(err)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case fault.Has(err, fault.StateNotOwner):
		reason = "it does not respond"
	case !fault.Has(err, fault.PointUnavailable) && !fault.Has(err, fault.StateUnreadable):
		return err
	}
	l.failures = append(l.failures, "on node "+l.untried[0].String()+", "+reason)
	l.untried = l.untried[1:]
	return nil
}

// holderSource is the source for one shard of a point. If its holder is down, lacks the point or has a
// damaged copy, it continues with the next. That ends with the first row, because a scan cannot resume
// elsewhere.
type holderSource struct {
	holders  holderList
	relation *relation
	request  request
	// source is nil between two holders.
	source  source
	hasRows bool
}

// openNext opens the first untried holder that accepts the request.
func (s *holderSource) openNext(ctx context.Context) error {
	ps := s.holders.point.points
	return s.holders.try(ctx, func(node ident.Node) (err error) {
		q := s.request
		if node != ps.store.node {
			s.source, err = ps.store.openRemote(ctx, pointScanOperation, node, s.relation, q)
			return err
		}
		q.ownNode = true
		s.source, err = ps.openLocal(ctx, &q)
		return err
	})
}

func (s *holderSource) next(ctx context.Context) (page, error) {
	for {
		p, err := s.source.next(ctx)
		if err == nil || s.hasRows {
			s.hasRows = s.hasRows || p.rows != nil
			return p, err
		}
		s.close()
		if err := s.holders.skip(ctx, err); err != nil {
			return page{}, err
		}
		if err := s.openNext(ctx); err != nil {
			return page{}, err
		}
	}
}

func (s *holderSource) close() {
	if s.source != nil {
		s.source.close()
		s.source = nil
	}
}

// serve answers the requests of other nodes.
func (ps *Points) serve() {
	ps.store.network.Handle(pointScanOperation, func(ctx context.Context, _ peer.Caller, stream peer.Stream) {
		ps.store.sendPages(ctx, stream, ps.openLocal)
	})
	nextValueRequest.Serve(ps.store.network, func(ctx context.Context, _ peer.Caller, q sequenceID) (nextValue, error) {
		return ps.localNextValue(ctx, q)
	})
}

// held returns the definitions of a point that another node, or this one, asks for.
func (ps *Points) held(
	ctx context.Context, domain ident.Domain, id pointID, live ident.Revision,
) (*pointDefinitions, error) {
	d, err := ps.awaitListed(ctx, domain, id, live)
	if err != nil {
		return nil, err
	}
	return ps.definitionsOf(d, id.Serial, func() (*restorepoint.Opened, error) {
		return ps.service.Open(ctx, domain, d.Points.WithSerial(id.Serial))
	})
}

// openLocal answers a request from this node's copy of its point.
func (ps *Points) openLocal(ctx context.Context, q *request) (source, error) {
	defs, err := ps.held(ctx, q.Domain, q.Point, q.Model)
	if err != nil {
		return nil, err
	}
	r := defs.relation(q.Relation)
	if r == nil || q.Watch || !r.hasFieldsOf(q.Bounds) {
		return nil, errMalformed
	}
	pages, err := openSubtasks(ctx, r, q, func(subtask ident.Subtask) (Subtask, error) {
		if !r.hasSubtask(subtask) {
			return nil, errMalformed
		}
		return ps.store.engine.OpenPointSubtask(defs.opened.Domain, &r.Table.Node, subtask, &defs.conversions)
	})
	if err != nil {
		return nil, err
	}
	return ps.closeOnDeletion(ctx, pages, q.Domain, q.Point), nil
}

// sequenceID identifies the sequence of an identity column in a point. It is sent between nodes.
type sequenceID struct {
	Domain ident.Domain
	Point  pointID
	Table  ident.Name
	Column int
}

// nextValue has the results of query.Point.NextValue. It is sent between nodes.
type nextValue struct {
	Next  int64
	Known bool
}

func (p *point) NextValue(ctx context.Context, table ident.Name, column int) (next int64, known bool, _ error) {
	log := p.Graph().WriteLog()
	if log == nil {
		return 0, false, nil
	}
	holders := p.holdersOf(p.domain.ShardOfTask(ident.Task{Ref: log.Ref}))
	if len(holders.untried) == 0 {
		return 0, false, nil
	}
	var answer nextValue
	q, s := sequenceID{Domain: p.domain.Name, Point: p.id(), Table: table, Column: column}, p.points.store
	err := holders.try(ctx, func(node ident.Node) (err error) {
		if node == s.node {
			answer, err = p.points.localNextValue(ctx, q)
			return err
		}
		answer, err = nextValueRequest.Call(ctx, s.network, node, q)
		if err != nil && !fault.Has(err, fault.PointUnknown) {
			return newError(fault.PointUnavailable, restorepoint.Cause(err))
		}
		return err
	})
	return answer.Next, answer.Known, err
}

// localNextValue reads a sequence from the state of the write log in this node's copy of a point.
func (ps *Points) localNextValue(ctx context.Context, q sequenceID) (answer nextValue, _ error) {
	defs, err := ps.held(ctx, q.Domain, q.Point, 0)
	if err != nil {
		return answer, err
	}
	table, log := ast.AsWritableTable(defs.graph.Catalog().Relation(q.Table)), defs.graph.WriteLog()
	if table == nil || log == nil || q.Column < 0 || q.Column >= len(table.Columns) || table.Columns[q.Column].Identity == nil {
		return answer, nil
	}
	state, err := ps.store.engine.OpenPointSubtask(defs.opened.Domain, log, ident.Subtask{}, &defs.conversions)
	if err != nil {
		return answer, err
	}
	defer state.Close()
	sequence := writelog.SequenceChange{
		Table: model.LoggedTableOf(table).ID, Column: table.ColumnNumber(q.Column),
		Start: table.Columns[q.Column].Identity.Start,
	}
	err = state.View(ctx, 0, 0, func(state keyed.State) { answer.Next, answer.Known = writelog.StoredNext(state, sequence) })
	return answer, err
}
