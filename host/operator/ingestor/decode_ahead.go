// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/hivepath"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// The batches of a backlog are decoded on all lanes while they wait in the queue. The result is only a
// cache: the instance still takes its groups in order, and decodes for itself whatever no job has decoded
// from the same payloads with the same codec and layout. So order and errors do not depend on the lanes.

// maxAheadBytes bounds the least memory of the rows of one job.
const maxAheadBytes = 4 << 20

// decoderPool has a decoder of one codec for each lane.
type decoderPool struct {
	codec   *model.Codec
	options codec.Options
	byLane  []codec.Decoder // each is used only by its lane
	// rowBytes is the least memory of a row. next is the lane of the next job.
	rowBytes, next int
}

// newDecoderPool returns a pool of count decoders. It returns nil if decoding ahead would not help, or if it
// depends on time.
func (i *instance) newDecoderPool(count int) *decoderPool {
	c := i.plan.Codec
	if _, paced := i.group.decoder.(codec.Paced); paced || c.Volatile || c.Columnar || count == 1 || i.sharedByTables() {
		return nil
	}
	return &decoderPool{
		codec: c, options: i.plan.Decoding, byLane: make([]codec.Decoder, count), rowBytes: i.leastRowBytes(),
	}
}

func (p *decoderPool) at(index int) codec.Decoder {
	if p.byLane[index] == nil {
		p.byLane[index] = codec.Configure(p.codec.NewDecoder(), p.options)
	}
	return p.byLane[index]
}

// The states of a decodeJob.
const (
	jobPosted int32 = iota
	jobRunning
	jobAwaited // it is running, and the instance must be scheduled at its end
	jobDone
	jobDiscarded
)

// decodeJob decodes one batch. The lane that runs it owns its fields, and otherwise the instance does.
type decodeJob struct {
	state    atomic.Int32
	instance *instance
	pool     *decoderPool
	payloads *array.Binary
	layout   []byte
	// groups has the result for each groupRows payloads. Columns is nil once it has been taken.
	groups []codec.Decoded
}

// decodeAhead posts a job for a batch that has just been queued, if it can have one.
func (i *instance) decodeAhead(in *queued) {
	in.ahead = i.newDecodeJob(in)
	if in.ahead != nil {
		pool := i.decoders
		pool.next = (pool.next + 1) % len(pool.byLane)
		i.config.Lanes.At(pool.next).Post(in.ahead)
	}
}

// newDecodeJob returns nil unless a batch is large and uniform.
func (i *instance) newDecodeJob(in *queued) *decodeJob {
	pool, rows := i.decoders, int(in.batch.NumRows())
	faulty := in.batch.Column(connector.SourceError)
	if pool == nil || rows < 2 || !isLarge(int64(rows), in.bytes) || rows*pool.rowBytes > maxAheadBytes ||
		in.bytes > maxAheadBytes || faulty.NullN() < rows || in.layouts.after(0) < len(in.layouts) {
		return nil
	}
	directory, layout := hivepath.CutPrefix(in.layouts.at(0))
	if len(i.group.directoryFields(directory)) > 0 {
		return nil
	}
	// Counting nulls writes to an array, so the job gets one of its own.
	payloads := array.NewSlice(in.batch.Column(connector.SourcePayload), 0, int64(rows)).(*array.Binary)
	return &decodeJob{instance: i, pool: pool, payloads: payloads, layout: layout}
}

// awaitDecoding reports whether the first queued batch may be taken up. While another lane decodes it, this
// one decodes later batches.
func (i *instance) awaitDecoding(l *lanes.Lane) bool {
	first := i.queue[0].ahead
	if first == nil {
		return true
	}
	for n := 0; n < len(i.queue) && first.state.Load() != jobDone; n++ {
		if job := i.queue[n].ahead; job != nil {
			job.Run(l)
		}
	}
	first.state.CompareAndSwap(jobRunning, jobAwaited)
	return first.state.Load() == jobDone
}

// Account implements lanes.ChargedTask.
func (j *decodeJob) Account() *lanes.Account { return &j.instance.account }

// Run decodes the batch, unless another lane has begun to. It implements lanes.Task.
func (j *decodeJob) Run(l *lanes.Lane) {
	if !j.state.CompareAndSwap(jobPosted, jobRunning) {
		return
	}
	defer j.finish()
	j.decode(j.pool.at(l.Index()))
}

// decode sets j.groups, as far as it can without the instance.
func (j *decodeJob) decode(decoder codec.Decoder) {
	alloc := j.instance.config.Alloc
	if d, ok := decoder.(codec.LayoutDecoder); ok {
		d.SetLayout(j.layout)
	}
	buffer := make([]int32, groupRows)
	for from := 0; from < j.payloads.Len() && !runtime.Tight(alloc); from += groupRows {
		rows := buffer[:min(groupRows, j.payloads.Len()-from)]
		for n := range rows {
			rows[n] = int32(from + n)
		}
		decoded, err := decoder.Decode(alloc, j.payloads, rows)
		if err != nil {
			return
		}
		decoded.Rows = slices.Clone(decoded.Rows) // some decoders reuse it
		j.groups = append(j.groups, decoded)
		if decoded.Left > 0 || decoded.Len() > len(rows) { // the payloads expand, so they need backpressure
			return
		}
	}
}

func (j *decodeJob) finish() {
	switch j.state.Swap(jobDone) {
	case jobAwaited:
		j.instance.lane.Post(lanes.Func(j.instance.schedule))
	case jobDiscarded:
		j.release()
	}
}

// take passes on the result for some rows of the batch, in ascending order, if the job has it. j may be nil.
func (j *decodeJob) take(layout []byte, rows []int32) (decoded codec.Decoded, ok bool) {
	if j == nil || len(rows) == 0 || j.pool != j.instance.decoders || !bytes.Equal(layout, j.layout) {
		return decoded, false
	}
	n := int(rows[0]) / groupRows
	from, to := n*groupRows, min((n+1)*groupRows, j.payloads.Len())
	if n >= len(j.groups) || len(rows) != to-from || int(rows[len(rows)-1]) != to-1 {
		return decoded, false
	}
	decoded = j.groups[n]
	j.groups[n] = codec.Decoded{}
	return decoded, decoded.Columns != nil
}

// discard releases the job, or makes the lane that runs it do so. j may be nil.
func (j *decodeJob) discard() {
	if j == nil {
		return
	}
	if was := j.state.Swap(jobDiscarded); was == jobPosted || was == jobDone {
		j.release()
	}
}

func (j *decodeJob) release() {
	for _, decoded := range j.groups {
		decoded.Release()
	}
	j.payloads.Release()
}
