// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// conversionBytes is how much a conversion rewrites between two commits.
const conversionBytes = 4 << 20

// conversionMark records the progress of a conversion in one key group, and overrides the shape in the
// meta records. It is stored in the group, so it stays valid under another number of lanes or subtasks:
//
//	mark = shape:u64 nextShape:u64 branch:u64 table:uvarint subkey:bytes
type conversionMark struct {
	// Entries before the position of branch, table and subkey have the shape nextShape, and the others shape.
	// Both are equal if the group is between two conversions.
	shape, nextShape model.StateShape
	branch           keyed.Branch
	table            keyed.Table
	subkey           []byte
}

func (m conversionMark) encode() []byte {
	var b []byte
	for _, v := range []uint64{uint64(m.shape), uint64(m.nextShape), uint64(m.branch)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return appendText(binary.AppendUvarint(b, uint64(m.table)), string(m.subkey))
}

func decodeMark(b []byte) (conversionMark, error) {
	r := ValueReader{Rest: b}
	m := conversionMark{
		shape: model.StateShape(r.Fixed()), nextShape: model.StateShape(r.Fixed()), branch: keyed.Branch(r.Fixed()),
		table: keyed.Table(r.Uvarint()), subkey: bytes.Clone(r.Bytes()),
	}
	if len(m.subkey) == 0 {
		m.subkey = nil
	}
	if r.Failed || len(r.Rest) > 0 {
		return conversionMark{}, ErrMalformed
	}
	return m, nil
}

// steps returns the conversions that a group with this mark still needs. ok is false if plan lacks them.
func (m conversionMark) steps(plan *model.Node) (steps []model.StateConversion, ok bool) {
	steps, ok = plan.ConversionsFrom(m.nextShape)
	if m.shape == m.nextShape || !ok {
		return steps, ok
	}
	for _, c := range slices.Backward(plan.Conversions) {
		if c.From == m.shape && c.To == m.nextShape {
			return append([]model.StateConversion{c}, steps...), true
		}
	}
	return nil, false
}

// convert rewrites state that was stored for an earlier definition, and reports whether the state is
// kept. Otherwise the caller must reset it. shape is that of the meta records.
//
// The state may exceed the memory, so the work takes many commits, and the process may die after any of
// them. Each of these phases is durable in all units before the next begins:
//
//  1. Every group with branches gets a mark. The meta records keep the old shape.
//  2. The values are rewritten. Each commit advances the marks past the values that it contains.
//  3. The meta records get the new shape.
//  4. The marks are deleted by the first commit of each unit.
func (o *Operator) convert(ctx context.Context, all []*restored, shape model.StateShape) (kept bool, err error) {
	commit := func(r *restored) error { return cmp.Or(r.commit(ctx), context.Cause(ctx)) }
	c := converter{plan: o.built, spec: o.spec.Load(), commit: commit}
	work, kept, err := c.pending(all, shape)
	if err != nil {
		return false, o.unreadable(err)
	}
	// commitAll commits every unit with a shape in its meta record. Each call ends a phase.
	commitAll := func(shape model.StateShape) (err error) {
		for _, r := range all {
			m := r.meta
			m.shape = uint64(shape)
			r.putMeta(m)
			err = cmp.Or(err, commit(r))
		}
		return err
	}
	if len(work) > 0 {
		for _, g := range work {
			g.putMark()
		}
		if err := commitAll(shape); err != nil {
			return false, err
		}
		if err := c.run(work); errors.Is(err, ErrMalformed) {
			return false, o.unreadable(err)
		} else if err != nil {
			return false, err
		}
		if err := commitAll(shape); err != nil {
			return false, err
		}
		if err := commitAll(o.built.Shape()); err != nil {
			return false, err
		}
		o.logger().Info("the stored state is converted to the changed definition of the operator")
	}
	for _, r := range all {
		for _, g := range r.groups {
			r.state.Delete(keyed.Shared(g), tableConversion, nil)
		}
	}
	return kept, nil
}

// converter applies the conversions of a plan to stored values.
type converter struct {
	plan   *model.Node
	spec   *Spec
	commit func(*restored) error

	layouts     []keyed.Layout
	uncommitted int // bytes
}

// groupConversion is the work for one key group.
type groupConversion struct {
	unit     *restored
	group    uint8
	branches []keyed.Branch
	mark     conversionMark
	steps    []model.StateConversion
}

func (g *groupConversion) putMark() {
	g.unit.state.Put(keyed.Shared(g.group), tableConversion, nil, g.mark.encode())
}

// pending returns the work that is left, given the shape of the meta records. kept is false if the state
// must be reset instead.
func (c *converter) pending(all []*restored, shape model.StateShape) (work []*groupConversion, kept bool, err error) {
	marks := make(map[uint8]conversionMark)
	for _, r := range all {
		for _, g := range r.groups {
			value, ok := r.state.Get(keyed.Shared(g), tableConversion, nil)
			if !ok {
				continue
			}
			if marks[g], err = decodeMark(value); err != nil {
				return nil, false, err
			}
		}
	}
	if steps, ok := c.plan.ConversionsFrom(shape); len(marks) == 0 && (!ok || len(steps) == 0) {
		return nil, ok, nil
	}

	for _, r := range all {
		var branches [keyed.Groups][]keyed.Branch
		r.state.Branches(func(b keyed.Branch) bool {
			branches[b.Group()] = append(branches[b.Group()], b)
			return true
		})
		for _, g := range r.groups {
			if len(branches[g]) == 0 {
				continue
			}
			mark, marked := marks[g]
			if !marked {
				mark = conversionMark{shape: shape, nextShape: shape}
			}
			steps, ok := mark.steps(c.plan)
			if !ok {
				return nil, false, nil
			}
			slices.Sort(branches[g])
			work = append(work, &groupConversion{r, g, branches[g], mark, steps})
		}
		err = cmp.Or(err, r.state.Err())
	}
	return work, true, err
}

// run converts the groups. Its last changes are not committed. The error wraps ErrMalformed if a value does
// not have the shape that its mark says.
func (c *converter) run(work []*groupConversion) error {
	if c.spec.Convert != nil {
		c.layouts = c.spec.New().Layouts()
	}
	for _, g := range work {
		for i := range g.steps {
			step := &g.steps[i]
			if err := c.convertGroup(g, step); err != nil {
				return err
			}
			g.mark = conversionMark{shape: step.To, nextShape: step.To}
			g.putMark()
		}
	}
	return nil
}

// convertGroup applies one conversion to the entries from the group's mark on.
func (c *converter) convertGroup(g *groupConversion, step *model.StateConversion) error {
	m := &g.mark
	m.nextShape = step.To
	for _, b := range g.branches {
		if b < m.branch {
			continue
		}
		if b > m.branch {
			m.branch, m.table, m.subkey = b, 0, nil
		}
		if c.spec.Extension != nil && step.Layouts == nil {
			if err := c.spec.Extension.BeforeConversion(g.unit.state, b); err != nil {
				return err
			}
		}
		if step.Layouts != nil { // the first table is converted when it is read, and a scan would sort its keys
			m.table = max(m.table, 1)
		}
		for int(m.table) < len(c.layouts) {
			if err := c.convertChunk(g, step); err != nil {
				return err
			}
			if c.uncommitted < conversionBytes {
				continue
			}
			g.putMark()
			c.uncommitted = 0
			if err := c.commit(g.unit); err != nil {
				return err
			}
		}
	}
	return nil
}

// convertChunk converts about conversionBytes of the table at the group's mark, and moves the mark past them.
func (c *converter) convertChunk(g *groupConversion, step *model.StateConversion) (err error) {
	type entry struct{ subkey, value []byte }
	var chunk []entry
	state, m := g.unit.state, &g.mark
	full := false
	visit := func(subkey, value []byte) bool {
		value, err = c.spec.Convert(nil, step, m.table, value)
		if value == nil || err != nil {
			return false
		}
		chunk = append(chunk, entry{bytes.Clone(subkey), value})
		c.uncommitted += len(subkey) + len(value)
		full = len(subkey) > 0 && c.uncommitted >= conversionBytes
		return !full
	}
	if c.layouts[m.table] == keyed.Ordered {
		state.Scan(m.branch, m.table, m.subkey, nil, false, visit)
	} else if value, ok := state.Get(m.branch, m.table, nil); ok {
		visit(nil, value)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}

	for _, e := range chunk {
		state.Put(m.branch, m.table, e.subkey, e.value)
	}
	if full {
		m.subkey = append(chunk[len(chunk)-1].subkey, 0)
	} else {
		m.table, m.subkey = m.table+1, nil
	}
	return state.Err()
}
