// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/host/wire/gen/controlfb"
	"github.com/nervix-go/nervix/test/kit/require"
)

// history is a log of generated commands, with the results and the last snapshot that a released version made of it.
type history struct {
	Entries, Results [][]byte
	Snapshot         []byte
}

// format2 reads what the code of 10f396b wrote. In every third history the clock runs two hours ahead and comes back. The file is never made again.
func format2(t *testing.T) (all []history) {
	t.Helper()
	packed, err := os.ReadFile("testdata/format2.gob.gz")
	require.NoError(t, err)
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		err = gob.NewDecoder(z).Decode(&all)
	}
	if err != nil || len(all) == 0 {
		t.Fatal(len(all), err)
	}
	return all
}

func restore(t *testing.T, snapshot []byte) *registry.State {
	t.Helper()
	s, err := stored.DecodeSnapshot(snapshot)
	require.NoError(t, err)
	return s
}

func TestFormat2ReplaysAsReleased(t *testing.T) {
	for n, h := range format2(t) {
		state := registry.NewState()
		for i, entry := range h.Entries {
			next, got, err := stored.Apply(state, ident.Revision(i+1), entry)
			want, _ := stored.DecodeResult(h.Results[i])
			if err != nil || !bytes.Equal(stored.EncodeResult(got), stored.EncodeResult(want)) {
				t.Fatalf("history %d, entry %d: %+v, %v; the release answered %+v", n, i+1, got, err, want)
			}
			state = next
		}
		if !bytes.Equal(stored.EncodeSnapshot(state.AsFormat2()), stored.EncodeSnapshot(restore(t, h.Snapshot))) {
			t.Errorf("history %d leads to another state than its snapshot", n)
		}
	}
}

// TestOneMoreBodyRefusesNoSnapshot: ObserveClock is a body that 10f396b lacked, and the header that is written depends on no number of bodies.
func TestOneMoreBodyRefusesNoSnapshot(t *testing.T) {
	state := restore(t, format2(t)[1].Snapshot)
	w := &world{t: t, state: state, milli: state.Now.UnixMilli() + time.Hour.Milliseconds()}
	w.want(&registry.ObserveClock{}, "")
	written := stored.EncodeSnapshot(w.state)
	if want := "NVXS\x03" + strings.Repeat("\x00", 11); string(written[:16]) != want {
		t.Errorf("the header is %q, want %q", written[:16], want)
	}
	restore(t, written)
}

func TestDataOfALaterVersionIsNotCalledDamaged(t *testing.T) {
	for name, c := range map[string]*controlfb.CommandT{
		"format": {Format: registry.CommandFormat + 1, Body: &controlfb.BodyT{Type: controlfb.BodyConclude, Value: &controlfb.ConcludeT{}}},
		"body":   {Format: registry.CommandFormat, Body: &controlfb.BodyT{Type: 200}},
	} {
		if _, err := stored.DecodeCommand(wire.EncodeControlCommand(c)); fault.CodeOf(err) != fault.ControlFormat {
			t.Errorf("a later %s: %v", name, err)
		}
	}
	snapshot := stored.EncodeSnapshot(registry.NewState())
	snapshot[4]++
	if _, err := stored.DecodeSnapshot(snapshot); fault.CodeOf(err) != fault.ControlFormat {
		t.Errorf("a later snapshot: %v", err)
	}
}
