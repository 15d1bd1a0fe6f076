// SPDX-License-Identifier: Apache-2.0

package invoker_test

import (
	"context"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/test/kit/tallyguest"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// wrappingModule is a module that passes each guest through wrap, and the protocol.Modules that provides it.
type wrappingModule struct {
	protocol.Module
	modules protocol.Modules
	wrap    func(protocol.Guest) protocol.Guest
}

func (m wrappingModule) Acquire(ctx context.Context, pin protocol.Pin) (_ protocol.Module, err error) {
	m.Module, err = m.modules.Acquire(ctx, pin)
	return m, err
}

func (m wrappingModule) Instantiate(limits protocol.Limits, now vtime.Logical) (protocol.Guest, error) {
	guest, err := m.Module.Instantiate(limits, now)
	if err != nil {
		return nil, err
	}
	return m.wrap(guest), nil
}

func (m wrappingModule) Replay(limits protocol.Limits, data []byte) (protocol.Guest, protocol.Answer, error) {
	guest, answer, err := m.Module.Replay(limits, data)
	if err != nil {
		return nil, answer, err
	}
	return m.wrap(guest), answer, nil
}

// tokenCollector is a guest that adds the tokens of its input to a set.
type tokenCollector struct {
	protocol.Guest
	tokens *sync.Map
}

func (g tokenCollector) Send(m protocol.Message) (protocol.Answer, error) {
	message := make([]byte, m.Size())
	if err := m.WriteTo(message); err != nil {
		return protocol.Answer{}, err
	}
	if input, err := protocol.DecodeInput(message); err == nil { // other messages have no tokens
		for i := range input.Acks.Rows() {
			g.tokens.Store(input.Acks.Row(i).Source, nil)
		}
	}
	return g.Guest.Send(protocol.Bytes(message))
}

// A replayed guest may remember the tokens that it has decided, so no later row may get one of them.
func TestReplayReusesNoToken(t *testing.T) {
	config, tokens := tallyguest.ConfigOf(t, "remind", 3), new(sync.Map)
	collect := func(g protocol.Guest) protocol.Guest { return tokenCollector{g, tokens} }
	config.Modules = wrappingModule{modules: config.Modules, wrap: collect}
	f := start(t, config)
	f.feed(1, 5, acknowledged) // the newest token is not held
	f.Restart(1)
	f.feed(1, 7)

	distinct := 0
	for range tokens.Range {
		distinct++
	}
	require.Equal(t, distinct, 3)
}

// imageless is a guest whose recording needed an image that its module does not allow.
type imageless struct{ protocol.Guest }

func (imageless) Replayable() bool { return false }

func TestGuestWithoutImageIsNotEvicted(t *testing.T) {
	config := tallyguest.ConfigOf(t, "remind", 3)
	denyImages := func(g protocol.Guest) protocol.Guest { return imageless{g} }
	config.Modules = wrappingModule{modules: config.Modules, wrap: denyImages}
	f := start(t, config)
	f.feed(1, 5)
	require.Equal(t, config.Pool.Evict(), false)

	f.feed(2, acknowledged) // this guest needs no recording
	require.Equal(t, config.Pool.Evict(), true)
	f.SetNow(minute)
	f.expect("results", "5|5")
}
