// SPDX-License-Identifier: Apache-2.0

package state

import (
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// containsIndex reports whether what is stored under the index of a subtask belongs to the shard. The
// index may be left from a greater parallelism.
func (s Scope) containsIndex(op ident.Ref, index uint8) bool {
	n := s.parallelism(op)
	return s.ContainsTask(ident.Task{Ref: op, Subtask: ident.NewSubtask(int(index)%n, n)})
}

func (s Scope) parallelism(op ident.Ref) int {
	if s.Parallelism == nil || op.Domain != s.Domain {
		return 1
	}
	return max(s.Parallelism(op), 1)
}

func (s Scope) containsPositions(id ingestorID) bool { return s.containsIndex(id.ref(), id.subtask) }

// ContainsKeyed reports whether keyed state belongs to the shard.
func (s Scope) ContainsKeyed(id keyed.ID) bool {
	if isCommitID(id) {
		return id == CommitID(s.ShardID)
	}
	return s.containsIndex(id.Ref, id.Subtask)
}

// ContainsCheckpoint reports whether a checkpoint belongs to the shard.
func (s Scope) ContainsCheckpoint(key operator.StateKey) bool {
	return s.containsIndex(key.Ref(), CheckpointSubtask(key, s.parallelism(key.Ref())))
}

// TimeoutRecordBranch replaces the fingerprint in the key of the checkpoint that shows whether the guests of a
// subtask await timeouts. It begins like that of a list of live branches, which no release takes for a branch.
func TimeoutRecordBranch(subtask ident.Subtask) string {
	return "live" + subtask.String() + "/timeouts"
}

// CheckpointSubtask returns the index of the subtask that a checkpoint belongs to. That of a branch
// follows its key group, which is the first byte of its fingerprint, so a rescale rewrites no checkpoint.
// A list of live branches names its subtask.
func CheckpointSubtask(key operator.StateKey, parallelism int) uint8 {
	var index uint64
	if subtask, ok := strings.CutPrefix(key.Branch, "live"); ok {
		subtask, _, _ = strings.Cut(subtask, "/")
		index, _ = strconv.ParseUint(subtask, 10, 8) // 0 if there is none
	} else if len(key.Branch) >= 2 {
		group, _ := strconv.ParseUint(key.Branch[:2], 16, 8)
		index = uint64(ident.SubtaskOf(uint8(group), parallelism).Index)
	}
	return uint8(index)
}

// GetKeyed returns the value of one entry as of the last durable delta, or nil if there is none. Unlike
// OpenKeyed, it leaves the open logs of id usable. It blocks on the disk.
func (s *Store) GetKeyed(id keyed.ID, key []byte) (value []byte, err error) {
	err = s.readKeyed(id, func(v mergedView) (err error) {
		value, _, err = v.get(nil, key)
		return err
	})
	return value, err
}
