// SPDX-License-Identifier: Apache-2.0

package mirror

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/archive"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/resource"
	"github.com/nervix-go/nervix/test/kit/require"
)

// rig is a cluster of three voters, none started, in which one version is being uploaded.
type rig struct {
	*linktest.Cluster
	t         *testing.T
	archive   []byte
	upload    Upload
	state     atomic.Pointer[registry.State]
	abandoned atomic.Int32
}

func simulate(t *testing.T, f func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		var packed bytes.Buffer
		w, digest := archive.NewWriter(&packed), archive.NewDigest()
		w.Begin(archive.Entry{Path: "module", Size: 300_000})
		w.Write(bytes.Repeat([]byte("abc"), 100_000))
		w.Close()
		digest.Write(packed.Bytes())
		r := &rig{Cluster: linktest.NewCluster(t, 1, 3), t: t, archive: packed.Bytes(), upload: Upload{"d", "r", 1, resource.Digest(digest.Sum(nil))}}
		r.commit(registry.VersionUploading)
		f(t, r)
	})
}

func (r *rig) commit(state registry.VersionState) {
	v := &registry.Version{Number: 1, State: state, Content: registry.Content{Digest: r.upload.Digest}}
	r.state.Store(&registry.State{
		Nodes:   map[ident.Node]registry.Node{1: {}, 2: {}, 3: {}},
		Domains: map[ident.Domain]*registry.Domain{"d": {Resources: map[ident.Name]*registry.Resource{"r": {Versions: []*registry.Version{v}}}}},
	})
}

// start runs a node whose store wants that many bytes of the disk to stay free.
func (r *rig) start(node ident.Node, reserve uint64) *Mirror {
	store, err := resource.Open(r.t.TempDir(), resource.Options{Reserve: reserve})
	require.NoError(r.t, err)
	m := New(Config{Self: node, Network: r.Start(node), Store: store, State: r.state.Load, Abandoned: func() { r.abandoned.Add(1) }, Log: slog.New(slog.DiscardHandler)})
	m.Start()
	r.t.Cleanup(m.Close)
	return m
}

func (r *rig) holder(node ident.Node) *Mirror {
	m := r.start(node, 1)
	received, err := m.cfg.Store.Receive(r.t.Context(), bytes.NewReader(r.archive))
	if err = errors.Join(err, received.Publish()); err != nil {
		r.t.Fatal(err)
	}
	return m
}

func (r *rig) has(m *Mirror) bool {
	_, err := m.cfg.Store.Read(r.upload.Digest, "module", 1<<20)
	return err == nil
}

// req: G-083 half: the wait; checksums and the record are proved in test/cluster/links
func TestSpreadWaitsForASlowNode(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		first, quick, slow := r.holder(1), r.start(2, 1), r.start(3, 1)
		time.Sleep(time.Second)
		r.ShapeAround(linktest.Address(3), linktest.Path{Delay: 200 * time.Millisecond, Loss: 0.01})
		if err := first.Spread(r.upload); err != nil || !r.has(quick) || !r.has(slow) {
			t.Fatal(err, r.has(quick), r.has(slow))
		}
		time.Sleep(time.Second)
		if len(quick.Offered()) != 1 {
			t.Error("the files are not kept until the commit")
		}
		r.commit(registry.VersionCompleted)
		time.Sleep(time.Second)
		if len(quick.Offered()) != 0 || r.abandoned.Load() != 0 {
			t.Error("a completed upload is still offered, or abandoned")
		}
	})
}

func TestAMajoritySufficesAndTheRestCatchesUp(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		first := r.holder(1)
		if err := first.Spread(r.upload); fault.CodeOf(err) != fault.ControlUnavailable || !strings.Contains(err.Error(), "n2, n3") {
			t.Errorf("alone: %v", err)
		}
		second := r.start(2, 1)
		require.NoError(t, first.Spread(r.upload))
		r.commit(registry.VersionCompleted)
		r.Kill(1)
		r.start(3, 1)
		time.Sleep(5 * time.Second)
		of := []resource.Digest{r.upload.Digest, {}}
		if late, dead := second.ExamineAt(t.Context(), 3, of), second.ExamineAt(t.Context(), 1, of); late[0].State != "installed" || late[1].State != "missing" || dead[0].State != "unknown" {
			t.Error(late, dead)
		}
	})
}

func TestAFullDiskOfAnotherNodeFailsTheUpload(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		first, _, _ := r.holder(1), r.start(2, 1), r.start(3, 1<<62)
		if err := first.Spread(r.upload); fault.CodeOf(err) != fault.ResourceDiskFull || !strings.Contains(err.Error(), "node n3") {
			t.Error(err)
		}
		r.commit(registry.VersionFailed)
		time.Sleep(time.Second)
		if r.abandoned.Load() != 2 {
			t.Errorf("%d nodes cleared up", r.abandoned.Load())
		}
	})
}

// req: N-037 half: no reader is dropped
func TestABadCopyIsPassedOver(t *testing.T) {
	for name, send := range map[string]func(ctx context.Context, s peer.Stream, whole []byte){
		"none":  func(context.Context, peer.Stream, []byte) {},
		"short": func(_ context.Context, s peer.Stream, b []byte) { s.Write(b[:len(b)-1]) },
		"long":  func(_ context.Context, s peer.Stream, b []byte) { s.Write(b); s.Write([]byte{0}) },
		"changed": func(_ context.Context, s peer.Stream, b []byte) {
			s.Write(bytes.Replace(b, []byte("abc"), []byte("abd"), 1))
		},
		"stalled": func(ctx context.Context, s peer.Stream, b []byte) { s.Write(b[:1000]); <-ctx.Done() },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, r *rig) {
				r.Start(1).Handle(archives, func(ctx context.Context, _ peer.Caller, s peer.Stream) {
					s.Read(make([]byte, 32))
					send(ctx, s, r.archive)
				})
				_, needy := r.start(2, 1), r.start(3, 1)
				if err := needy.Fetch(t.Context(), r.upload.Digest); fault.CodeOf(err) != fault.ResourceMissing || !strings.Contains(err.Error(), "n2: it has none") {
					t.Error(err)
				}
				r.Kill(2)
				r.holder(2)
				if err := needy.Fetch(t.Context(), r.upload.Digest); err != nil || !r.has(needy) {
					t.Error(err)
				}
			})
		})
	}
}
