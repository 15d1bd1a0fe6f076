// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

var quiet = slog.New(slog.DiscardHandler)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func newAuthority() tls.Certificate {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der := must(x509.CreateCertificate(rand.Reader, template, template, public, key))
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

// pair is n1 and n2 of a cluster of three, in this process, with the real link over loopback.
type pair struct {
	links    [2]*link.Endpoint
	copies   [2]*replica.Copies
	complete chan struct{} // gets a value when a replica is filled
}

func newPair(stores ...replica.Store) *pair {
	p, authority, book := &pair{complete: make(chan struct{}, 16)}, newAuthority(), map[ident.Node]string{}
	for i, store := range stores {
		node, socket := ident.Node(i+1), must(net.ListenPacket("udp", "127.0.0.1:0"))
		book[node] = socket.LocalAddr().String()
		p.links[i] = must(link.Start(link.Config{
			Socket: socket, Cluster: ident.NewReference(1, [10]byte{}), Self: peer.Caller{Node: node, Incarnation: 1}, Advertise: book[node], Authority: authority, Log: quiet,
		}))
		p.copies[i] = replica.New(replica.Config{
			Node: node, Store: store, Network: p.links[i], Proposer: p, Log: quiet,
		})
	}
	for _, l := range p.links {
		l.SetPeers(book)
	}
	return p
}

// Propose signals that a replica is complete, which is all that replicas propose.
func (p *pair) Propose(context.Context, registry.Body) error {
	p.complete <- struct{}{}
	return nil
}

func newDomain(o registry.Ownership) *registry.Domain {
	d := &registry.Domain{Name: "bench", Created: 1, Status: registry.Running, Ownership: o}
	d.Definitions = d.Definitions.With(registry.Key{Kind: ident.KindWASM, Name: "counting"}, &registry.Definition{Created: 1})
	return d
}

// commit applies a revision with one running domain to both nodes.
func (p *pair) commit(revision ident.Revision, o registry.Ownership) (*registry.State, *registry.Domain) {
	d := newDomain(o)
	s := &registry.State{Revision: revision, Nodes: map[ident.Node]registry.Node{1: {}, 2: {}, 3: {}}, Domains: map[ident.Domain]*registry.Domain{d.Name: d}}
	for _, c := range p.copies {
		c.Follow(s)
	}
	return s, d
}

func (p *pair) close() {
	for i, c := range p.copies {
		c.Close()
		p.links[i].Close()
	}
}

// replicated is the ownership of n1 with n2 as its replica.
var replicated = registry.Ownership{Replicas: []registry.Replica{{Node: 2, Since: 1}}}
