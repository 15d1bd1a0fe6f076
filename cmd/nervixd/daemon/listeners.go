// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/cmd/nervixd/daemon/reach"
	"github.com/nervix-go/nervix/host/edge/admin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/session/commands"
	"github.com/nervix-go/nervix/host/session/lanes"
	"github.com/nervix-go/nervix/host/session/transport"
	"github.com/nervix-go/nervix/host/users"
)

// listeners are the sockets of a node.
type listeners struct {
	judge       *users.Judge
	renewal     *reach.Renewal
	draining    atomic.Bool
	sessions    *transport.Server
	sessionAddr net.Addr
	web         *admin.Server
	admin       *admin.Server
}

// Addresses are those that a node has bound.
type Addresses struct{ Session, HTTP, Admin net.Addr }

// Listen binds the sockets, which Close closes, and writes context.json.
func (n *Node) Listen() (Addresses, error) {
	l, err := n.listen()
	if err != nil {
		return Addresses{}, err
	}
	n.listeners = l
	return Addresses{Session: l.sessionAddr, HTTP: l.web.Addr(), Admin: l.admin.Addr()}, nil
}

func (n *Node) listen() (l *listeners, err error) {
	o := n.options
	l = &listeners{}
	defer func() {
		if err != nil {
			l.drain()
			l.close()
		}
	}()
	l.judge = users.NewJudge(passwords{n.control})
	n.followPassword()
	if !n.admin.Chosen {
		l.judge.Expedite(n.admin.Password, n.control.State().Users[userName(n.admin.Username)].PHC)
	}
	if l.renewal, err = reach.NewRenewal(n.dir, o.Reach.Hosts, n.options.Log); err != nil {
		return l, err
	}
	certificates := l.renewal.Shown()
	n.admin.LoginKey = certificates.LoginKey()
	l.sessions = transport.NewServer(transport.Config{
		Node: n.engine.NodeName(), Incarnation: uint64(n.dir.Incarnation()),
		TLS:          &tls.Config{GetCertificate: l.renewal.Certificate},
		LoginKey:     n.admin.LoginKey,
		Authenticate: caseless{l.judge},
		Open: func(s transport.Opened) lanes.Handler {
			return commands.New(executor{n}, about{n}, s.User, ident.Domain(s.Domain))
		},
		Clocks:  sessionClocks{n.clocks},
		Uploads: streamedUploads{n.uploads},
		Log:     n.options.Log,
	})
	if l.sessionAddr, err = l.sessions.Listen(o.Session, &certificates.ResetKey); err != nil {
		return l, fmt.Errorf("--session-listen: %w", err)
	}
	if l.web, err = serveHTTP(o.HTTP, "--http-listen", func(s net.Listener) *admin.Server {
		return admin.Serve(s, n.options.Log, http.NotFoundHandler())
	}); err != nil {
		return l, err
	}
	if l.admin, err = serveHTTP(o.Admin, "--admin-listen", func(s net.Listener) *admin.Server {
		return admin.Start(s, n.options.Log, observe.NewCollector(n.readings), append(n.checks(), admin.Check{Name: "sessions accepted", Ready: l.accepting}))
	}); err != nil {
		return l, err
	}
	server := o.Reach.Server(l.sessionAddr.(*net.UDPAddr)).String()
	if _, err = n.dir.WriteContext(server, certificates.CAPEM, n.admin); err != nil {
		return l, err
	}
	l.renewal.Watch(certificates.CAPEM, func(authority []byte) error {
		n.followPassword()
		_, err := n.dir.WriteContext(server, authority, n.admin)
		return err
	})
	return l, nil
}

// accepting is the check of /readyz that fails from the beginning of a stop.
func (l *listeners) accepting() error {
	if l.draining.Load() {
		return errors.New("the node stops")
	}
	return nil
}

func serveHTTP(address, flag string, serve func(net.Listener) *admin.Server) (*admin.Server, error) {
	socket, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return serve(socket), nil
}

// drain refuses new sessions and ends each one when its admitted requests have their replies.
func (l *listeners) drain() {
	if l.sessions != nil {
		l.sessions.Drain()
	}
	l.draining.Store(true) // last, so that what /readyz says is true already
}

func (l *listeners) close() {
	ctx, cancel := osclock.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if l.sessions != nil {
		grace, done := osclock.WithTimeout(ctx, time.Second)
		if l.sessions.Wait(grace) != nil {
			l.sessions.Abort()
			_ = l.sessions.Wait(ctx)
		}
		done()
	}
	for _, s := range []*admin.Server{l.web, l.admin} {
		if s != nil {
			_ = s.Close(ctx)
		}
	}
	if l.renewal != nil {
		l.renewal.Stop()
	}
	if l.judge != nil {
		l.judge.Close()
	}
}
