// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// snapshotBounds turns the calls of Batch.Loading into the rows that begin and end a snapshot, so that a
// table deletes the keys which a Source no longer has. The zero value does nothing.
//
// Loading also announces a snapshot that is resumed, whose earlier rows must stay. So only a source that
// starts without a position begins one. That row has an empty position, and the end repeats the position
// before it. An end without a beginning has no effect on the table.
//
// A crash can store the position of the last row, and lose the end. The source then resumes with no snapshot
// to report. So each source that resumes gets an end, as soon as it is clear that no snapshot is running.
type snapshotBounds struct {
	enabled bool
	// atStart means that the source has started without a position, and no row has been sent.
	atStart bool
	// resumed means that it has started with a position, and has yet to show whether a snapshot is running.
	resumed bool
	// reading is true during Source.Read, the only call that may add new rows.
	reading bool
	// loading means that a snapshot is running or has yet to get its last row, and ended that this is due.
	loading, ended bool
	// lastPosition is that of the last new row, and endPosition that of the last end, or nil.
	lastPosition, endPosition []byte
}

// boundRows is how many rows of credit the bounds of a snapshot need.
const boundRows = 2

// newSnapshotBounds enables them for a source with one position that reads all its input if it has none.
// One that numbers its rows would have to number the bounds too.
func newSnapshotBounds(d descriptor.Descriptor, r SourceRequest, opened SourceOpened, source Source) snapshotBounds {
	_, fails := source.(Failer)
	replayable := d.Traits != nil && d.Traits.Replayable
	nextPart := opened.Restarted && opened.Detail == ""
	if !r.Changes || r.Window <= 2*boundRows || !replayable || d.Source.Sequence != "" ||
		opened.Partitioned || opened.StoresPositions || fails || nextPart {
		return snapshotBounds{}
	}
	if opened.Restarted || len(r.Position) == 0 {
		return snapshotBounds{enabled: true, atStart: true}
	}
	return snapshotBounds{enabled: true, resumed: true, lastPosition: bytes.Clone(r.Position)}
}

// reserved returns the rows of credit that Source.Read must leave unused.
func (s *snapshotBounds) reserved() int64 {
	if s.enabled {
		return boundRows
	}
	return 0
}

// noteLoading follows a call of Batch.Loading for the whole source.
func (s *snapshotBounds) noteLoading(b *Batch, running bool) {
	if !s.enabled {
		return
	}
	if running && s.atStart && s.reading && b.Rows() == 0 {
		b.Append([]byte(descriptor.BeginSnapshot), nil)
		b.rowLimit++
	}
	s.ended = s.loading && !running
	s.loading = s.loading || running
}

// finishRead follows Source.Read, which has returned err, and adds the end of a snapshot if that is due.
func (s *snapshotBounds) finishRead(b *Batch, err error) {
	s.reading = false
	if !s.enabled {
		return
	}
	if rows := b.Rows(); rows > 0 {
		s.atStart = false
		s.lastPosition = append(s.lastPosition[:0], b.position.values[b.position.offsets[rows-1]:]...)
	}
	caughtUpAt, caughtUp := b.status.caughtUp[0]
	if s.resumed && (s.loading || b.Rows() > 0 || caughtUp || errors.Is(err, io.EOF)) {
		s.resumed, s.ended = false, s.ended || !s.loading
	}
	unfinished := slices.ContainsFunc(b.notices, (*pluginv1.Notice).GetUnfinished) // no row may follow
	if s.ended && !unfinished {
		s.loading, s.ended = false, false
		s.endPosition = append([]byte{}, s.lastPosition...)
		b.Append([]byte(descriptor.EndSnapshot), s.endPosition)
		if caughtUp && caughtUpAt == b.Rows()-1 {
			b.CaughtUp(0)
		}
	}
}

// owns reports whether a rejected position may be that of a bound, which the source cannot redeliver.
func (s *snapshotBounds) owns(position []byte) bool {
	return s.enabled && (len(position) == 0 || bytes.Equal(position, s.endPosition))
}
