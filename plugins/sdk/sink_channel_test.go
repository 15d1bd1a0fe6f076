// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"net"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/plugins/wire"
)

type idleSink struct{ Sink }

func (idleSink) Close() error { return nil }

// A body that is not released keeps its slot of the shared memory for as long as the process lives.
func TestCancelledSinkReleasesItsBodies(t *testing.T) {
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer mem.AssertSize(t, 0)
	local, remote := net.Pipe()
	remote.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := newSinkChannel(ctx, wire.New(local, wire.DefaultMaxBody), 1, idleSink{})
	send := func() {
		c.frame(wire.Header{Kind: wire.KindBatch}, memory.NewBufferWithAllocator(mem.Allocate(64), mem))
	}
	send()
	send()
	c.run() // takes at most one of them, since it cannot answer
	send()
}
