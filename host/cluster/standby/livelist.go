// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

const (
	// liveListBranch replaces the fingerprint in the state key of an operator's list of live branches.
	// The list is thus stored, replicated and deleted with the shard that holds the operator.
	liveListBranch = "live"
	// maxLiveListBytes bounds the list. Branches that do not fit are restored by their next row.
	maxLiveListBytes = 16 << 20
)

// liveList returns the key of the subtask's list of live branches.
func (p part) liveList() operator.StateKey {
	if p.subtask.Parallel() {
		return p.StateKey(liveListBranch + p.subtask.String())
	}
	return p.StateKey(liveListBranch)
}

func (s *Standby) readLiveList(ctx context.Context, op part) (operator.Checkpoint, error) {
	var list operator.Checkpoint
	err := await(ctx, func(done func(error)) {
		s.config.Store.GetCheckpoint(op.liveList(), func(c operator.Checkpoint, err error) {
			list = c
			done(err)
		})
	})
	if err != nil {
		return operator.Checkpoint{}, err // the callback may still write list
	}
	return list, nil
}

// liveBranches returns the keys in an operator's stored list. A corrupt list counts as empty.
func (s *Standby) liveBranches(ctx context.Context, d *registry.Domain, op part) ([]*batch.Key, error) {
	list, err := s.readLiveList(ctx, op)
	if err != nil && !state.IsCorrupt(err) {
		return nil, err
	}
	return decodeLiveList(list.State, d.Generation, op.KeyForm()), nil
}

// encodeLiveList writes one line with the domain's generation and one line per key. The key text is
// canonical JSON, which contains neither tabs nor newlines.
func encodeLiveList(generation ident.Generation, keys []*batch.Key) []byte {
	b := fmt.Appendf(nil, "%d\n", generation)
	for _, key := range keys {
		before := len(b)
		if key != nil {
			b = base64.RawStdEncoding.AppendEncode(append(append(b, key.Text...), '\t'), []byte(key.Packed()))
		}
		if b = append(b, '\n'); len(b) > maxLiveListBytes {
			b = b[:before]
		}
	}
	return b
}

// decodeLiveList returns the listed keys, or none if the list is from another generation, whose
// branches were ended by STOP. form is nil for an unbranched operator.
func decodeLiveList(b []byte, generation ident.Generation, form *batch.KeyForm) (keys []*batch.Key) {
	head, lines, _ := strings.Cut(string(b), "\n")
	if head != strconv.FormatUint(uint64(generation), 10) {
		return nil
	}
	for line := range strings.Lines(lines) {
		if form == nil {
			return []*batch.Key{nil}
		}
		text, fields, _ := strings.Cut(line, "\t")
		packed, err := base64.RawStdEncoding.DecodeString(fields)
		if key := form.Unpack(strings.Clone(text), packed); err == nil && key != nil { // a key must not pin the whole list
			keys = append(keys, key)
		}
	}
	return keys
}
