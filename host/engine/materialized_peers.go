// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/relay/remote"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/materialized"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

var entriesRequest = peer.Request[entriesQuery, []byte]{
	Operation: peer.Operation{Name: "engine.entries", Class: peer.Relay, Slots: 256},
	MaxBytes:  remote.MaxBatchBytes,
}

// entriesQuery reads a subtask of a materialized relay. Lists of byte strings are packed, each after its
// length as a varint, and a key is its text followed by its packed fields. The answer has the entry of
// each key, which is empty if there is none. With AllKeys it has the keys of all entries instead.
type entriesQuery struct {
	Run     run
	Relay   ident.Task
	State   [32]byte // the hash of the relay's schema and branch
	Keys    []byte   `json:",omitempty"`
	AllKeys bool     `json:",omitempty"`
}

func appendString[S string | []byte](dst []byte, s S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

var errEntries = errors.New("the materialized state is not available")

func cutStrings(b []byte) (all [][]byte, err error) {
	for len(b) > 0 {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, errEntries
		}
		all, b = append(all, b[n:][:size:size]), b[n:][size:]
	}
	return all, nil
}

func packKeys(keys []*batch.Key) (b []byte) {
	for _, key := range keys {
		key = cmp.Or(key, &batch.Key{})
		b = appendString(appendString(b, key.Text), key.Packed())
	}
	return b
}

// unpackKeys returns the keys that packKeys wrote. They are nil, like form, if the relay is unbranched.
func unpackKeys(b []byte, form *batch.KeyForm) ([]*batch.Key, error) {
	parts, err := cutStrings(b)
	keys := make([]*batch.Key, len(parts)/2)
	for i := 0; i < len(keys) && form != nil; i++ {
		if keys[i] = form.Unpack(string(parts[2*i]), parts[2*i+1]); keys[i] == nil {
			return nil, errEntries
		}
	}
	return keys, err
}

func (e *Engine) answerEntries(_ context.Context, q entriesQuery) (answer []byte, err error) {
	err = errEntries
	for _, x := range e.executionsIn(q.Run) {
		if c := x.current().find(q.Relay); c != nil && c.plan.State == q.State && c.ref.Kind == ident.KindRelay {
			x.guarded(func() { answer, err = readEntries(x.tables.of(q.Relay), formatOf(c.plan.Inputs[0].Relay).KeyForm, q) })
		}
	}
	return answer, err
}

func readEntries(table *materialized.Table, form *batch.KeyForm, q entriesQuery) (answer []byte, _ error) {
	if q.AllKeys {
		partitions, ready := table.Keys()
		if !ready {
			return nil, errEntries
		}
		return packKeys(slices.Concat(partitions...)), nil
	}
	keys, err := unpackKeys(q.Keys, form)
	if err != nil {
		return nil, err
	}
	groups, next := make([]batch.Group, len(keys)), 0
	for i, key := range keys {
		groups[i].Key = key
	}
	ready := table.Read(groups, func(i int, entry materialized.Entry) {
		answer, next = appendString(append(answer, make([]byte, i-next)...), []byte(entry)), i+1
	})
	if !ready {
		return nil, errEntries
	}
	return append(answer, make([]byte, len(keys)-next)...), nil
}

// statePeer reads a subtask of a materialized relay in another shard. It implements materialized.Peer.
type statePeer struct {
	x     *execution
	node  ident.Node
	query entriesQuery
	form  *batch.KeyForm
}

func (p *statePeer) Spawn(f func(context.Context)) { p.x.tasks.spawn(f) }

func (p *statePeer) Entries(ctx context.Context, keys []*batch.Key) ([]materialized.Entry, error) {
	q := p.query
	q.Keys = packKeys(keys)
	answer, err := callOwner(ctx, p.x.engine, p.node, entriesRequest, (*Engine).answerEntries, q)
	if err != nil {
		return nil, err
	}
	parts, err := cutStrings(answer)
	if err != nil || len(parts) != len(keys) {
		return nil, errEntries
	}
	entries := make([]materialized.Entry, len(parts))
	for i, part := range parts {
		if len(part) > 0 {
			entries[i] = part
		}
	}
	return entries, nil
}

func (p *statePeer) Keys() ([][]*batch.Key, error) {
	q := p.query
	q.AllKeys = true
	answer, err := callOwner(p.x.intake.ctx, p.x.engine, p.node, entriesRequest, (*Engine).answerEntries, q)
	if err != nil {
		return nil, err
	}
	keys, err := unpackKeys(answer, p.form)
	partitions := make([][]*batch.Key, runtime.Partitions(p.x.exec))
	for _, key := range keys {
		i := int(key.Group()) % len(partitions)
		partitions[i] = append(partitions[i], key)
	}
	return partitions, err
}

// connectTables makes the tables of materialized relays in other shards read from there.
func (x *execution) connectTables(t *topology) {
	if !t.domain.Split() {
		return
	}
	for _, c := range t.components {
		for _, d := range c.plan.Dependencies {
			if task := dependencyOf(c.task, d); !t.holds(task) {
				x.tables.of(task).ServeRemote(&statePeer{
					x: x, node: t.domain.OwnerOf(task), form: formatOf(d.Relay).KeyForm,
					query: entriesQuery{Run: runOf(x.built), Relay: task, State: t.whole.ByRef(task.Ref).State},
				})
			}
		}
	}
}

// dependencyOf returns the subtask of a materialized relay that a subtask of an operator reads.
func dependencyOf(reader ident.Task, d model.Dependency) ident.Task {
	return ident.Task{Ref: d.Relay.Ref, Subtask: ident.NewSubtask(int(reader.Subtask.Index), d.Relay.Parallelism)}
}
