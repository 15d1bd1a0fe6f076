// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// inputsKey is the key of the list of inputs in tableMeta.
const inputsKey = "inputs"

// storedInput is an input of the operator. Its origins are stored under its label, which is the storage
// name of its relay unless it has replaced another input.
type storedInput struct {
	relay, label string
	side         byte
}

// prefix returns the prefix of the input's keys in tableApplied.
func (in storedInput) prefix() []byte { return append([]byte(in.label), 0, in.side) }

// inputList is stored as version:uvarint (relay:bytes label:bytes side:uvarint)*. The version increases
// with each change of the inputs. Units commit independently, so the greatest version counts.
type inputList struct {
	version uint64
	inputs  []storedInput
}

func (l inputList) encode() []byte {
	b := binary.AppendUvarint(nil, l.version)
	for _, in := range l.inputs {
		for _, text := range [...]string{in.relay, in.label} {
			b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
		}
		b = binary.AppendUvarint(b, uint64(in.side))
	}
	return b
}

func decodeInputs(b []byte) (inputList, error) {
	r := ValueReader{Rest: b}
	l := inputList{version: r.Uvarint()}
	for len(r.Rest) > 0 && !r.Failed {
		l.inputs = append(l.inputs, storedInput{string(r.Bytes()), string(r.Bytes()), byte(r.Uvarint())})
	}
	if r.Failed {
		return inputList{}, ErrMalformed
	}
	return l, nil
}

// mergeInputs labels the operator's inputs, and adds the list to the next commit of every unit.
func (o *Operator) mergeInputs(all []*restored) error {
	var list inputList
	for _, r := range all {
		for _, g := range r.groups {
			if value, ok := r.state.Get(keyed.Shared(g), tableMeta, []byte(inputsKey)); ok {
				stored, err := decodeInputs(value)
				if err != nil {
					return err
				}
				if stored.version > list.version {
					list = stored
				}
			}
		}
	}
	inputs := make([]storedInput, len(o.built.Inputs))
	for i, in := range o.built.Inputs {
		inputs[i] = storedInput{relay: string(in.Relay.StorageName()), side: byte(in.Side)}
	}
	labelInputs(inputs, list.inputs)
	if !slices.Equal(inputs, list.inputs) {
		list = inputList{list.version + 1, inputs}
	}
	for _, r := range all {
		r.state.Put(keyed.Shared(r.groups[0]), tableMeta, []byte(inputsKey), list.encode())
	}
	o.inputs, o.inputTags = inputs, make([]origin.Stream, len(inputs))
	for i, in := range inputs {
		o.inputTags[i] = origin.Stream(xxh3.HashString(in.label))
	}
	return nil
}

// labelInputs sets the labels of inputs, given the previous ones. An input keeps its label. If exactly one
// input of a side replaces exactly one other, it takes over that label, so that a row which is redelivered
// through the new relay is recognized. With several, a wrong guess could skip rows.
func labelInputs(inputs, previous []storedInput) {
	added, removed := make(map[byte][]int), make(map[byte][]string)
	index := func(list []storedInput, in storedInput) int {
		return slices.IndexFunc(list, func(other storedInput) bool { return other.relay == in.relay && other.side == in.side })
	}
	for i, in := range inputs {
		if at := index(previous, in); at >= 0 {
			inputs[i].label = previous[at].label
		} else {
			added[in.side] = append(added[in.side], i)
		}
	}
	for _, in := range previous {
		if index(inputs, in) < 0 {
			removed[in.side] = append(removed[in.side], in.label)
		}
	}
	for i, in := range inputs {
		if in.label != "" {
			continue
		}
		if len(added[in.side]) == 1 && len(removed[in.side]) == 1 {
			inputs[i].label = removed[in.side][0]
			continue
		}
		label := in.relay
		taken := func(other storedInput) bool { return other.label == label && other.side == in.side }
		for slices.ContainsFunc(inputs, taken) || slices.ContainsFunc(previous, taken) {
			label += "'"
		}
		inputs[i].label = label
	}
}
