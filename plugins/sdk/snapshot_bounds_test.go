// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"testing"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestOnlyASnapshotFromTheStartGetsABeginning(t *testing.T) {
	const begin, end = descriptor.BeginSnapshot, descriptor.EndSnapshot
	d := descriptor.Descriptor{Source: &descriptor.Source{}, Traits: &descriptor.Traits{Replayable: true}}
	fresh := SourceRequest{Changes: true, Window: 100}
	resumed := SourceRequest{Changes: true, Window: 100, Position: []byte("0")}
	for _, c := range []struct {
		request             SourceRequest
		opened              SourceOpened
		payloads, positions string
	}{
		{fresh, SourceOpened{}, begin + "row" + end, "11"},
		{resumed, SourceOpened{Restarted: true, Detail: "lost"}, begin + "row" + end, "11"},
		{resumed, SourceOpened{}, "row" + end, "11"},
		{resumed, SourceOpened{Restarted: true}, "row", "1"},
		{fresh, SourceOpened{StoresPositions: true}, "row", "1"},
		{SourceRequest{Window: 100}, SourceOpened{}, "row", "1"},
	} {
		b := newBatch(nil, nil, 1<<20, 10)
		b.bounds = newSnapshotBounds(d, c.request, c.opened, nil)
		b.bounds.reading = true
		b.Loading(0, true)
		b.Append([]byte("row"), []byte("1"))
		b.Loading(0, false)
		b.bounds.finishRead(b, nil)
		require.Equal(t, string(b.payload.values), c.payloads)
		require.Equal(t, string(b.position.values), c.positions)
	}
}

func TestResumingAfterTheLastRowEndsTheSnapshot(t *testing.T) {
	d := descriptor.Descriptor{Source: &descriptor.Source{}, Traits: &descriptor.Traits{Replayable: true}}
	for name, c := range map[string]struct {
		read     func(*Batch)
		payloads string
	}{
		"idle":      {func(*Batch) {}, ""},
		"caught up": {func(b *Batch) { b.CaughtUp(0) }, descriptor.EndSnapshot},
		"changes":   {func(b *Batch) { b.Append([]byte("row"), []byte("1")) }, "row" + descriptor.EndSnapshot},
		"loading":   {func(b *Batch) { b.Loading(0, true); b.Append([]byte("row"), []byte("1")) }, "row"},
	} {
		b := newBatch(nil, nil, 1<<20, 10)
		b.status = newStatus(true)
		b.bounds = newSnapshotBounds(d, SourceRequest{Changes: true, Window: 100, Position: []byte("0")}, SourceOpened{}, nil)
		for _, read := range []func(*Batch){c.read, func(*Batch) {}} {
			b.bounds.reading = true
			read(b)
			b.bounds.finishRead(b, nil)
		}
		if got := string(b.payload.values); got != c.payloads {
			t.Errorf("%s: got %q, want %q", name, got, c.payloads)
		}
	}
}
