// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/storage/datadir"
)

// Forwarders relays the link packets of a Cluster of up to five nodes, so that a test can drop or delay
// them. It listens on the advertised address of each link, and identifies node K by its host 127.0.0.K.
type Forwarders struct {
	t       *testing.T
	blocked [6][6]atomic.Bool
	delay   atomic.Int64 // one way, in nanoseconds
}

// NewForwarders returns forwarders that stop when the test ends.
func NewForwarders(t *testing.T) *Forwarders { return &Forwarders{t: t} }

// Delay delays every packet from now on.
func (f *Forwarders) Delay(oneWay time.Duration) { f.delay.Store(int64(oneWay)) }

// Block drops the packets from one node to another, or lets them pass again. Nodes are numbered from 1.
func (f *Forwarders) Block(from, to int, on bool) { f.blocked[from][to].Store(on) }

// Attach puts a forwarder in front of a node. Pass it to StartCluster.
func (f *Forwarders) Attach(number int, o *Options) {
	front := f.listen()
	o.Flags = append(o.Flags, "--link-advertise", front.LocalAddr().String())
	var link atomic.Pointer[net.UDPAddr]
	var senders [6]atomic.Pointer[net.UDPAddr]
	var backs [6]*net.UDPConn // one for each sender, so that answers find their way
	for k := range backs {
		backs[k] = f.listen()
		f.serve(backs[k], func(packet []byte, _ *net.UDPAddr) {
			if to := senders[k].Load(); to != nil && !f.blocked[number][k].Load() {
				_, _ = front.WriteToUDP(packet, to)
			}
		})
	}
	f.serve(front, func(packet []byte, from *net.UDPAddr) {
		if link.Load() == nil {
			if kept, _ := datadir.ReadAddresses(o.Data); kept.Link != "" {
				bound, _ := net.ResolveUDPAddr("udp", kept.Link)
				link.Store(bound)
			}
		}
		if k := int(from.IP.To4()[3]); k < len(backs) && link.Load() != nil && !f.blocked[k][number].Load() {
			senders[k].Store(from)
			_, _ = backs[k].WriteToUDP(packet, link.Load())
		}
	})
}

func (f *Forwarders) listen() *net.UDPConn {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 254)})
	NoError(f.t, err)
	return socket
}

func (f *Forwarders) serve(socket *net.UDPConn, pass func(packet []byte, from *net.UDPAddr)) {
	var reader sync.WaitGroup
	reader.Go(func() {
		for packet := make([]byte, 1<<16); ; {
			n, from, err := socket.ReadFromUDP(packet)
			if err != nil {
				return
			}
			if delay := time.Duration(f.delay.Load()); delay > 0 {
				late := bytes.Clone(packet[:n])
				reader.Go(func() {
					time.Sleep(delay)
					pass(late, from)
				})
				continue
			}
			pass(packet[:n], from)
		}
	})
	f.t.Cleanup(func() {
		_ = socket.Close()
		reader.Wait()
	})
}
