// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/test/kit/require"
)

func (s Subject) leasedSink(t *testing.T, path string, d time.Duration) (*Sink, *connector.Lease) {
	t.Helper()
	plan := s.SinkPlan(path)
	plan.Lease = connector.NewLease(osclock.Boot().Add(d))
	sink := OpenSink(t, s.Host, plan)
	t.Cleanup(sink.Close)
	return sink, plan.Lease
}

func (s Subject) locked(t *testing.T, path string) bool {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(s.Root, path), os.O_CREATE, 0o600)
	require.NoError(t, err)
	defer f.Close()
	return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil
}

// Two leases would end together, and one is renewed.
func leaseRunsOut(t *testing.T, s Subject) {
	kept, renewed := s.leasedSink(t, "kept", 500*time.Millisecond)
	renewed.Extend(osclock.Boot().Add(time.Hour))
	kept.State(connector.Open)
	sink, lease := s.leasedSink(t, "out", 500*time.Millisecond)
	if st := sink.State(connector.Lost); !strings.Contains(st.Detail, "lease") || !lease.Lapsed() || s.locked(t, "out") {
		t.Fatalf("%+v", st)
	}
	kept.Write("still")
	lease.Extend(osclock.Boot().Add(time.Hour))
	sink.State(connector.Open)
	sink.Write("again")
}

func leaseIsRevoked(t *testing.T, s Subject) {
	s.write(t, "in", numbered(1))
	sink, lease := s.leasedSink(t, "out", time.Hour)
	plan := s.SourcePlan("in")
	plan.Lease = lease
	src := s.open(t, plan)
	defer src.Close()
	src.State(connector.Finished)
	sink.State(connector.Open)
	sink.Write("before")
	lease.Revoke()
	src.State(connector.Lost)
	sink.State(connector.Lost)
	sink.Offer("after")
	if a := sink.Answer(); a.Failure == nil || s.read(t, "out") != "before\n" || s.locked(t, "out") {
		t.Fatalf("%+v", a)
	}
}

// A file that has grown is refused once; one that was emptied or renamed, as logrotate does, is not.
func secondWriter(t *testing.T, s Subject) {
	sink, _ := s.leasedSink(t, "out", time.Hour)
	sink.State(connector.Open)
	sink.Write("gone")
	s.write(t, "out", "")
	sink.Write("ours")
	s.write(t, "out", "ours\ntheirs\n")
	sink.Offer("refused")
	if a := sink.Answer(); a.Failure == nil || !strings.Contains(a.Failure.Error(), "12 bytes and not the 5") {
		t.Fatalf("%+v", a)
	}
	sink.Write("next")
	require.NoError(t, os.Rename(filepath.Join(s.Root, "out"), filepath.Join(s.Root, "out.1")))
	sink.Write("fresh")
	if old, now := s.read(t, "out.1"), s.read(t, "out"); old != "ours\ntheirs\nnext\n" || now != "fresh\n" {
		t.Fatalf("%q, %q", old, now)
	}
}
