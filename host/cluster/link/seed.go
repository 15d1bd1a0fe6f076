// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// The labels of the two proofs differ, so that a server cannot return the client's proof as its own.
const (
	clientProofLabel = "EXPORTER-nervix-seed-client"
	serverProofLabel = "EXPORTER-nervix-seed-server"
)

// ErrWrongSecret reports that two nodes do not have the same cluster secret.
var ErrWrongSecret = errors.New("its --cluster-secret is missing or differs from this node's")

// SeedService answers [AskSeed]. The zero value rejects all callers.
type SeedService struct {
	Secret []byte
	// Handle is called, possibly concurrently, for callers that have proved Secret.
	Handle func(ctx context.Context, request []byte) (response []byte)
}

// seedProof returns an HMAC of keying material that only the two ends of conn know. It is useless
// on any other connection, so it cannot be replayed or relayed.
func seedProof(conn *quic.Conn, secret []byte, label string) ([]byte, error) {
	state := conn.ConnectionState().TLS
	binding, err := state.ExportKeyingMaterial(label, nil, sha256.Size)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write(binding)
	return mac.Sum(nil), nil
}

// writeProved sends a proof and a body, and closes the sending side of s.
func writeProved(conn *quic.Conn, s *quic.Stream, secret []byte, label string, body []byte) error {
	proof, err := seedProof(conn, secret, label)
	if err != nil {
		return err
	}
	if _, err := s.Write(append(proof, body...)); err != nil {
		return err
	}
	return s.Close()
}

// readProved returns the body that writeProved sent, or ErrWrongSecret.
func readProved(conn *quic.Conn, s *quic.Stream, secret []byte, label string) ([]byte, error) {
	message, err := readJoin(s)
	if err != nil {
		return nil, err
	}
	proof, err := seedProof(conn, secret, label)
	if err != nil {
		return nil, err
	}
	if len(secret) == 0 || len(message) < len(proof) || !hmac.Equal(message[:len(proof)], proof) {
		return nil, ErrWrongSecret
	}
	return message[len(proof):], nil
}

// serve answers one request and closes conn.
func (service SeedService) serve(ctx context.Context, conn *quic.Conn) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	hangUp := func() { _ = conn.CloseWithError(departed, "") }
	defer hangUp()
	deadline := osclock.AfterFunc(setupTimeout, hangUp)
	defer deadline.Stop()

	s, err := conn.AcceptStream(ctx)
	if err != nil {
		return
	}
	watcher.Go(func() {
		// A second stream would let an unauthenticated caller fill another receive window.
		_, _ = conn.AcceptStream(ctx)
		hangUp()
	})
	request, err := readProved(conn, s, service.Secret, clientProofLabel)
	if err == nil {
		deadline.Reset(joinTimeout)
		response := service.Handle(conn.Context(), request)
		_ = writeProved(conn, s, service.Secret, serverProofLabel, response) // the caller retries
	} else {
		_ = s.Close() // the caller finds no proof, and reports ErrWrongSecret
	}
	<-conn.Context().Done() // closing first would discard the response
}

// AskSeed sends a request from a free UDP port to the SeedService at address. It returns
// ErrWrongSecret unless both sides have the same secret. The request is sent before the other side
// is authenticated, so only the response may be confidential.
func AskSeed(ctx context.Context, address string, secret, request []byte) ([]byte, error) {
	socket, err := net.ListenUDP("udp", nil)
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	transport := &quic.Transport{Conn: &watchedSocket{PacketConn: socket}}
	defer transport.Close()

	// The proofs authenticate both sides, in place of certificates.
	config := &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{seedProtocol}, InsecureSkipVerify: true}
	conn, tried, err := dial(ctx, address, func(to net.Addr) (*quic.Conn, error) {
		return transport.Dial(ctx, to, config, quicConfig())
	})
	switch {
	case refusalIn(err) != nil:
		return nil, errors.New("it is not a link port, or its nervixd is too old for --seeds")
	case err != nil && tried == nil:
		return nil, err // the name did not resolve
	case err != nil:
		return nil, fmt.Errorf("no response over UDP: %w", err)
	}
	hangUp := func() { _ = conn.CloseWithError(departed, "") }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()

	s, err := conn.OpenStream()
	if err != nil {
		return nil, err
	}
	if err := writeProved(conn, s, secret, clientProofLabel, request); err != nil {
		return nil, err
	}
	return readProved(conn, s, secret, serverProofLabel)
}

// ServeEmpty runs a SeedService on the link socket of a node that has no identity yet. It calls
// dialed, possibly concurrently, whenever another node expects a member there. stop waits for all
// calls and leaves the socket open.
func ServeEmpty(socket net.PacketConn, service SeedService, dialed func(Search)) (stop func(), err error) {
	transport := &quic.Transport{Conn: socket}
	listener, err := listenAnonymously(transport, linkProtocol, seedProtocol)
	if err != nil {
		return nil, errors.Join(err, transport.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	callers := make(slots, maxStrangers)
	answer := func(conn *quic.Conn) {
		defer callers.release()
		if conn.ConnectionState().TLS.NegotiatedProtocol == seedProtocol {
			service.serve(ctx, conn)
			return
		}
		setup, cancel := osclock.WithTimeout(ctx, setupTimeout)
		defer cancel()
		if node := soughtBy(setup, conn); node != 0 {
			dialed(Search{node, conn.RemoteAddr()})
		}
	}
	var workers sync.WaitGroup
	workers.Go(func() {
		for {
			conn, err := listener.Accept(ctx)
			if err != nil {
				return
			}
			if callers.try() {
				workers.Go(func() { answer(conn) })
			} else {
				_ = conn.CloseWithError(departed, "too many callers")
			}
		}
	})
	return func() {
		cancel()
		workers.Wait()
		_ = transport.Close()
	}, nil
}
