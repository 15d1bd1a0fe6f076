// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"net"
	"net/netip"
	"slices"
	"testing"
)

func TestTheAddressWithTheMostMakesRoom(t *testing.T) {
	l := lobby{counts: map[netip.Addr]int{}}
	var all []*visitor
	var dismissed []int
	for i, ip := range []string{"192.0.2.1", "2001:db8::1", "2001:db8::2", "2001:db8::3", "192.0.2.2", "::ffff:192.0.2.2"} {
		all = append(all, &visitor{origin(&net.UDPAddr{IP: net.ParseIP(ip), Port: i}), func() { dismissed = append(dismissed, i) }})
		l.enter(all[i], 3)
	}
	for _, v := range all {
		l.leave(v)
	}
	if !slices.Equal(dismissed, []int{1, 2, 4}) || len(l.visitors)+len(l.counts) > 0 {
		t.Errorf("dismissed %v, left %+v", dismissed, l)
	}
}
