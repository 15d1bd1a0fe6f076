// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire"
)

// The values of SetFailback.mode.
const (
	failbackAfter = 1
	failbackOff   = 2
)

func packSettingBody(b registry.Body) *wire.ControlBody {
	switch v := b.(type) {
	case *registry.RaiseVersion:
		return &wire.ControlBody{Type: wire.ControlBodyRaiseVersion, Value: &wire.ControlRaiseVersion{Version: uint32(v.Version)}}
	case *registry.SetFailback:
		w := &wire.ControlSetFailback{Mode: failbackAfter, DelayNs: int64(v.Delay)}
		if v.Delay == registry.FailbackOff {
			w = &wire.ControlSetFailback{Mode: failbackOff}
		}
		return &wire.ControlBody{Type: wire.ControlBodySetFailback, Value: w}
	case *registry.SetFailureTimeout:
		return &wire.ControlBody{Type: wire.ControlBodySetFailureTimeout, Value: &wire.ControlSetFailureTimeout{
			Node: uint32(v.Node), Incarnation: uint64(v.Incarnation), TimeoutNs: int64(v.Timeout),
		}}
	case *registry.SetLinkKey:
		return &wire.ControlBody{Type: wire.ControlBodySetLinkKey, Value: &wire.ControlSetLinkKey{
			Node: uint64(v.Node), Key: packDigest(v.Key),
		}}
	case *registry.ExpireOldTimeout:
		return &wire.ControlBody{Type: wire.ControlBodyExpireOldTimeout, Value: &wire.ControlExpireOldTimeout{
			Node: uint32(v.Node), Until: uint64(v.Until),
		}}
	}
	return nil
}

func (r *reader) settingBody(b *wire.ControlBody) registry.Body {
	switch v := b.Value.(type) {
	case *wire.ControlRaiseVersion:
		return &registry.RaiseVersion{Version: r.clusterVersion(v.Version)}
	case *wire.ControlSetFailback:
		if v.Mode == failbackOff {
			return &registry.SetFailback{Delay: registry.FailbackOff}
		}
		if v.Mode != failbackAfter || v.DelayNs < 0 {
			r.fail("failback mode %d with delay %d", v.Mode, v.DelayNs)
		}
		return &registry.SetFailback{Delay: time.Duration(v.DelayNs)}
	case *wire.ControlSetFailureTimeout:
		return &registry.SetFailureTimeout{
			Node: ident.Node(v.Node), Incarnation: ident.Incarnation(v.Incarnation), Timeout: time.Duration(v.TimeoutNs),
		}
	case *wire.ControlSetLinkKey:
		return &registry.SetLinkKey{Node: ident.Node(v.Node), Key: r.digest(v.Key)}
	case *wire.ControlExpireOldTimeout:
		return &registry.ExpireOldTimeout{Node: ident.Node(v.Node), Until: ident.Revision(v.Until)}
	}
	return nil
}

// clusterVersion rejects a later version, whose definitions this build might misread.
func (r *reader) clusterVersion(stored uint32) registry.ClusterVersion {
	v := registry.ClusterVersion(stored)
	if v > registry.CurrentVersion && r.err == nil {
		r.err = otherFormat(fmt.Sprintf("cluster version %d; this build supports up to %d", v, registry.CurrentVersion))
	}
	return v
}

func packSettings(s *registry.State, w *wire.ControlSnapshot) {
	w.Version, w.FailbackNs = uint32(s.Version), int64(s.Failback)
	w.OldTimeoutNs, w.OldTimeoutUntil = int64(s.OldTimeout.Timeout), uint64(s.OldTimeout.Until)
}

func (r *reader) settings(w *wire.ControlSnapshot, s *registry.State) {
	s.Version, s.Failback = r.clusterVersion(w.Version), time.Duration(w.FailbackNs)
	s.OldTimeout = registry.OldTimeout{Timeout: time.Duration(w.OldTimeoutNs), Until: ident.Revision(w.OldTimeoutUntil)}
}
