// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
	fb "github.com/nervix-go/nervix/host/wire/gen/controlfb"
)

func packMembership(s *registry.State, w *fb.SnapshotT) {
	w.LastNode = uint64(s.LastNode)
	for _, id := range s.NodeIDs() {
		n := s.Nodes[id]
		var key []byte
		if n.LinkKey != (registry.Digest{}) {
			key = packDigest(n.LinkKey)
		}
		w.Nodes = append(w.Nodes, &fb.StoredNodeT{
			Node: uint64(n.ID), Incarnation: max(uint64(n.Incarnation), 1), Logical: n.Logical, Session: n.Session, Link: n.Link, Role: uint8(n.Role),
			Cordoned: n.Cordoned, Terminating: n.Terminating, FailureTimeoutNs: int64(n.FailureTimeout), LinkKey: key,
			Worker: n.Worker,
		})
	}
	for _, hash := range slices.SortedFunc(maps.Keys(s.Invites), func(a, b registry.Digest) int { return bytes.Compare(a[:], b[:]) }) {
		i := s.Invites[hash]
		w.Invites = append(w.Invites, &fb.StoredInviteT{
			Hash: packDigest(hash), ExpiresNs: i.Expires.NS(), Node: uint64(i.Node), Claim: packDigest(i.Claim),
		})
	}
}

func (r *reader) membership(w *fb.SnapshotT, s *registry.State) {
	s.LastNode = ident.Node(w.LastNode)
	for _, v := range w.Nodes {
		n := registry.Node{
			ID: ident.Node(v.Node), Incarnation: ident.Incarnation(v.Incarnation), Logical: v.Logical, Session: v.Session, Link: v.Link, Role: registry.Role(v.Role),
			Cordoned: v.Cordoned, Terminating: v.Terminating, FailureTimeout: time.Duration(v.FailureTimeoutNs),
			LinkKey: r.digest(v.LinkKey), Worker: v.Worker,
		}
		if n.Role > registry.Joining {
			r.fail("role %d", n.Role)
		}
		if n.Role == registry.Joining {
			n.Incarnation = 0
		}
		s.Nodes[n.ID] = n
	}
	for _, i := range w.Invites {
		s.Invites[r.digest(i.Hash)] = registry.Invite{Expires: vtime.UTCFromNS(i.ExpiresNs), Node: ident.Node(i.Node), Claim: r.digest(i.Claim)}
	}
}
