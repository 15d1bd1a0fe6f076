// SPDX-License-Identifier: Apache-2.0

// Package link connects the nodes of a cluster: peer.Network over QUIC with mutual TLS, on one UDP socket. It keeps a connection of each
// class to every peer, whoever dialed it. docs/internals/formats/link.md has the bytes and the limits.
package link

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Contract names what nodes say to each other. It changes when a build could misread an operation or a log entry of another.
const Contract = "1"

const (
	idleTimeout  = 3 * time.Second // of silence, after which a connection ends with its streams
	setupTimeout = 5 * time.Second // for name, handshake and greeting together
	maxStrangers = 64              // accepted connections without a member's certificate, joiners included

	streamWindow = 256 << 10 // what a stream takes before anybody reads; it grows with the reader's pace
	// Unread streams use up the window of their connection, so it is that of many.
	maxStreamWindow  = 4 << 20
	connectionWindow = 16 * maxStreamWindow
)

func quicConfig() *quic.Config {
	return &quic.Config{
		HandshakeIdleTimeout:           time.Second,
		MaxIdleTimeout:                 idleTimeout,
		KeepAlivePeriod:                idleTimeout / 6,
		InitialPacketSize:              1200, // passes tunnels whose MTU is 1280
		DisablePathMTUDiscovery:        true, // quic-go never lowers the size: on a path that narrows, pings would pass for ever and nothing else
		InitialStreamReceiveWindow:     streamWindow,
		MaxStreamReceiveWindow:         maxStreamWindow,
		InitialConnectionReceiveWindow: connectionWindow,
		MaxConnectionReceiveWindow:     connectionWindow,
		MaxIncomingStreams:             1 << 14,
		MaxIncomingUniStreams:          -1,
		EnableDatagrams:                true,
	}
}

// quicConfig returns the configuration of connections between members.
func (e *Endpoint) quicConfig() *quic.Config {
	config := quicConfig()
	if e.cfg.KeepAlive == nil {
		return config
	}
	config.GetConfigForClient = func(*quic.ClientInfo) (*quic.Config, error) { return e.quicConfig(), nil }
	if period := e.cfg.KeepAlive(); period > 0 {
		config.KeepAlivePeriod = period
		config.HandshakeIdleTimeout = period
		config.MaxIdleTimeout = 3 * period
	}
	return config
}

// Config is what an endpoint needs. The members from Log on may be left out.
type Config struct {
	// Socket belongs to the endpoint from Start on. A bare *net.UDPConn is fastest: the kernel then cuts large writes into packets.
	Socket    net.PacketConn
	Cluster   ident.Reference
	Self      peer.Caller
	Advertise string          // host:port under which the others reach Socket
	Authority tls.Certificate // of the cluster, with Leaf and key
	ResetKey  [32]byte        // the same at each start, so that peers learn at once that a connection is void

	Log *slog.Logger
	// KeepAlive returns the time between pings on a new connection while it is idle: 0 for the default of
	// 500 ms, or at least a second. If both ends set it, three silent periods end the connection.
	KeepAlive func() time.Duration
	// Admit may refuse a node that has proved who it is. It must not block; the text of its error goes to that node.
	Admit func(peer.Caller) error
	// Key is the key of this node's certificates. If nil, a random one is used.
	Key ed25519.PrivateKey
	// CheckKey may reject a certificate that the authority signed; key is as KeyHash returns it. It
	// must not block. Unlike an error of Admit, its error is not final: the peer keeps dialing.
	CheckKey func(n ident.Node, key [sha256.Size]byte) error
	// Denied hears each time that the Admit of a proven peer refused this node. It must not block.
	Denied func(by ident.Node, reason string)
	// Seed answers nodes that look for the cluster.
	Seed SeedService
	// Now and Contract let a simulation give a node another clock or build.
	Now      func() vtime.UTC
	Contract string
}

// Endpoint is one node's end of all its links. Its methods may be called concurrently.
type Endpoint struct {
	cfg       Config
	identity  *identity
	transport *quic.Transport
	ctx       context.Context
	stop      context.CancelFunc
	workers   sync.WaitGroup
	counters  [classes]counters
	exchanges exchanges
	refusals  refusalLog

	mu         sync.Mutex // also guards the remotes themselves
	remotes    map[ident.Node]*remote
	operations map[string]operation
	topics     map[string]func(peer.Caller, []byte)
	join       JoinHandler
}

var _ peer.Network = (*Endpoint)(nil)

// Start listens until Close. It fails, and closes the socket, when the authority cannot sign a certificate.
func Start(cfg Config) (*Endpoint, error) {
	cfg.Log, cfg.Contract = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)), cmp.Or(cfg.Contract, Contract)
	if cfg.Now == nil {
		cfg.Now = osclock.UTC
	}
	if cfg.Key == nil {
		_, cfg.Key, _ = ed25519.GenerateKey(nil)
	}
	// Whoever shares a reset key can be made to end the other's connections, so this is neither the sessions' key nor that of another node.
	reset := quic.StatelessResetKey(sha256.Sum256(append([]byte("nervix link "+cfg.Self.Node.String()), cfg.ResetKey[:]...)))
	e := &Endpoint{
		cfg:        cfg,
		identity:   &identity{cluster: cfg.Cluster, node: cfg.Self.Node, authority: cfg.Authority, key: cfg.Key, utc: cfg.Now},
		transport:  &quic.Transport{Conn: withGRO(cfg.Socket), StatelessResetKey: &reset},
		remotes:    map[ident.Node]*remote{},
		operations: map[string]operation{},
		topics:     map[string]func(peer.Caller, []byte){},
	}
	e.ctx, e.stop = context.WithCancel(context.Background())
	var listener *quic.Listener
	_, err := e.identity.certificate()
	if err == nil {
		listener, err = e.transport.Listen(e.identity.tlsConfig(linkProtocol, joinProtocol, seedProtocol), e.quicConfig())
	}
	if err != nil {
		e.Close()
		return nil, err
	}
	warnOfSmallBuffer(cfg.Socket, cfg.Log)
	e.workers.Go(func() { e.listen(listener) })
	return e, nil
}

// KeyHash returns the SHA-256 of this node's public key.
func (e *Endpoint) KeyHash() [sha256.Size]byte {
	der, _ := x509.MarshalPKIXPublicKey(e.cfg.Key.Public()) // cannot fail for Ed25519
	return sha256.Sum256(der)
}

// Close tells the peers, ends all streams, waits for their handlers and closes the socket. It may be called again.
func (e *Endpoint) Close() {
	e.mu.Lock()
	e.stop()
	e.mu.Unlock()
	e.workers.Wait()
	_ = e.transport.Close()
	_ = e.cfg.Socket.Close()
}

func (e *Endpoint) listen(listener *quic.Listener) {
	defer listener.Close()
	strangers := make(slots, maxStrangers)
	for {
		conn, err := listener.Accept(e.ctx)
		if err != nil {
			if e.ctx.Err() == nil {
				e.cfg.Log.Error("the link socket failed; restart the node", "error", err)
			}
			return
		}
		e.workers.Go(func() { e.receive(conn, strangers) })
	}
}

// receive turns a stranger away when there are too many, so that a member never waits behind them.
func (e *Endpoint) receive(conn *quic.Conn, strangers slots) {
	handshake := conn.ConnectionState().TLS
	if _, _, refused := e.identity.verify(handshake.PeerCertificates); refused != nil {
		if !strangers.try() {
			e.count(peer.Control).failures[overQuota].Add(1)
			_ = conn.CloseWithError(departed, "too many callers without a certificate")
			return
		}
		defer strangers.release()
	}
	switch handshake.NegotiatedProtocol {
	case joinProtocol:
		e.answerJoin(conn)
	case seedProtocol:
		e.cfg.Seed.serve(e.ctx, conn)
	default:
		e.accept(conn)
	}
}
