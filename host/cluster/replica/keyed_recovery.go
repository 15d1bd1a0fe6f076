// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
)

// pullKeyed takes the keyed state of another node if that has a later commit, or if replace is set. It
// installs all of it atomically. The other copy cannot commit meanwhile, since this stream is its only job.
func (p *Primary) pullKeyed(s *session, replace bool) error {
	theirs, err := parseHeads(s.helloReply.records)
	if err != nil {
		return err
	}
	ours, d := p.heads(), p.committed().domain
	wanted := theirs
	if !replace {
		wanted = newestCommit(ours, theirs, state.CommitID(p.id), uint64(max(d.Created, d.LayoutChanged)))
	}
	copier := keyedCopier{sc: p.shardCopy}
	defer copier.close()
	for id, at := range wanted {
		if at == ours[id] {
			continue
		}
		if err := copier.fetch(s, id, ours[id]); err != nil {
			return err
		}
	}
	var drops []state.Record
	for id := range ours {
		if _, exists := wanted[id]; !exists {
			drops = append(drops, state.NewKeyedRecord(state.KeyedDrop, id, state.Stamp{}, nil))
		}
	}
	return copier.write(kindKeyed, drops)()
}

// newestCommit returns the heads of the later commit of two copies. That has every acknowledged commit of
// the other, because the owner that made it had recovered them. layout is the revision since which the
// shard has had its present operators.
//
// Usually the stamps of the commits decide. But a stamp from before layout may describe other operators:
// the holders of a relocated shard have all its state before it makes a commit, and a stale copy can have
// a greater stamp under the same shard number. The same goes for copies from before an upgrade, which have
// no stamp. The heads of the operators are compared then.
//
// That mixes no commits either. Within an ownership epoch, one copy is a prefix of the other. The first
// commit of a later epoch advances every operator, and a shard makes a commit before its operators leave.
// So the later copy has the later head for each. The earlier copy can add only state that has been
// deleted, or that was never acknowledged and never part of a state.KeyedGroup's commit.
func newestCommit(ours, theirs heads, commits keyed.ID, layout uint64) heads {
	order := theirs[commits].Compare(ours[commits])
	switch {
	case order > 0 && theirs[commits].OwnerEpoch >= layout:
		return theirs
	case order < 0 && ours[commits].OwnerEpoch >= layout:
		return ours
	}
	newest := make(heads)
	for _, h := range []heads{ours, theirs} {
		for id, at := range h {
			if at.Compare(newest[id]) > 0 {
				newest[id] = at
			}
		}
	}
	return newest
}

// fetch stages the records that bring id from our head to that of the node of s.
func (c *keyedCopier) fetch(s *session, id keyed.ID, ours state.Stamp) error {
	request := frame{kind: kindGetKeyed, records: heads{id: ours}.records()}
	for ; ; request.records = nil {
		reply, err := s.roundTrip(request)
		if err != nil || len(reply.records) == 0 {
			return err
		}
		if err := c.write(kindStage, reply.records)(); err != nil {
			return err
		}
	}
}
