// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"
	"net"
	"net/netip"
	"slices"
)

// lobby counts the connections that have not logged in, by remote address. It never turns a newcomer away, who may be the one with the
// right password: those who take most of the room make room.
type lobby struct {
	visitors []*visitor // in order of arrival
	counts   map[netip.Addr]int
}

// visitor is a connection in the lobby.
type visitor struct {
	from netip.Addr
	// dismiss ends its greeting. It does not block.
	dismiss context.CancelFunc
}

// enter lists v. Above the limit it dismisses the oldest visitor of the address that has the most.
func (l *lobby) enter(v *visitor, limit int) {
	l.visitors = append(l.visitors, v)
	l.counts[v.from]++
	if len(l.visitors) <= limit {
		return
	}
	oldest := slices.MaxFunc(l.visitors, func(a, b *visitor) int { return l.counts[a.from] - l.counts[b.from] })
	l.leave(oldest)
	oldest.dismiss()
}

// leave gives back the place of v, if it still has one.
func (l *lobby) leave(v *visitor) {
	i := slices.Index(l.visitors, v)
	if i < 0 {
		return
	}
	l.visitors = slices.Delete(l.visitors, i, i+1)
	if l.counts[v.from]--; l.counts[v.from] == 0 {
		delete(l.counts, v.from)
	}
}

// origin is the address by which a client is counted. One IPv6 machine has a whole /64 network to choose from.
func origin(remote net.Addr) netip.Addr {
	udp, _ := remote.(*net.UDPAddr)
	ip := udp.AddrPort().Addr().Unmap()
	if ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().Addr()
	}
	return ip
}
