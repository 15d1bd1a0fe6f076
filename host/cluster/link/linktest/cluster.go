// SPDX-License-Identifier: Apache-2.0

package linktest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/test/kit/require"
)

// Address is where a Cluster has a node.
func Address(node ident.Node) string { return fmt.Sprintf("127.0.0.%d:47392", uint64(node)) }

// NewAuthority makes the certificate authority of a cluster.
func NewAuthority(t testing.TB) tls.Certificate {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// Cluster starts and kills endpoints on one Network, from the goroutine of its test. They end with the test.
type Cluster struct {
	*Network
	Authority tls.Certificate
	t         testing.TB
	book      map[ident.Node]string
	running   map[ident.Node]*link.Endpoint
	starts    map[ident.Node]ident.Incarnation
}

// NewCluster lists the nodes from 1 to size and starts none.
func NewCluster(t testing.TB, seed uint64, size ident.Node) *Cluster {
	c := &Cluster{
		Network: NewNetwork(seed), Authority: NewAuthority(t), t: t,
		book: map[ident.Node]string{}, running: map[ident.Node]*link.Endpoint{}, starts: map[ident.Node]ident.Incarnation{},
	}
	for node := range size {
		c.book[node+1] = Address(node + 1)
	}
	return c
}

// Start runs the next incarnation of a node, with a configuration that adjust may change. Its socket is at the address that it advertises.
func (c *Cluster) Start(node ident.Node, adjust ...func(*link.Config)) *link.Endpoint {
	c.starts[node]++
	cfg := link.Config{
		Cluster: ident.NewReference(1, [10]byte{}), Self: peer.Caller{Node: node, Incarnation: c.starts[node]}, Advertise: Address(node), Authority: c.Authority,
	}
	for _, f := range adjust {
		f(&cfg)
	}
	cfg.Socket = c.Listen(cfg.Advertise)
	e, err := link.Start(cfg)
	require.NoError(c.t, err)
	c.t.Cleanup(e.Close)
	e.SetPeers(c.book)
	c.running[node] = e
	return e
}

// Kill ends the node at its usual address without a word to its peers.
func (c *Cluster) Kill(node ident.Node) {
	c.Unplug(Address(node))
	c.running[node].Close()
}
