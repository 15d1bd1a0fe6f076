// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/observe/inspect/picture"
	"github.com/nervix-go/nervix/host/registry"
)

// domains caches the responses that all viewers of a domain share. The zero value is empty.
type domains struct {
	mu     sync.Mutex
	byName map[ident.Domain]*viewed
}

// viewed is one revision of a domain's definitions.
type viewed struct {
	created, model ident.Revision
	topology       func() picture.Graph
	graph, traffic memo
}

// memo holds one response, and lets one request at a time compute it.
type memo struct {
	turn    chan struct{} // has an element while a request reads or writes the other fields
	key     string
	body    rawJSON
	expires *osclock.Deadline // nil for never
}

// get returns the stored body if it has the key and has not expired, and otherwise computes it.
func (m *memo) get(ctx context.Context, key string, compute func() (any, *osclock.Deadline, error)) (any, error) {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if m.body == "" || m.key != key || m.expires != nil && m.expires.Left() <= 0 {
		body, expires, err := compute()
		if err != nil {
			return nil, err
		}
		m.key, m.body, m.expires = key, rawJSON(encode(body)), expires
	}
	return m.body, nil
}

// of returns the cache of a domain's committed definitions, and evicts outdated ones.
func (c *domains) of(d control.Definitions, state *registry.State) *viewed {
	c.mu.Lock()
	defer c.mu.Unlock()
	matches := func(v *viewed, d *registry.Domain) bool {
		return v != nil && d != nil && v.created == d.Created && v.model == d.Model
	}
	stored := d.Committed.Stored
	if v := c.byName[stored.Name]; matches(v, stored) {
		return v
	}
	if c.byName == nil {
		c.byName = map[ident.Domain]*viewed{}
	}
	maps.DeleteFunc(c.byName, func(name ident.Domain, v *viewed) bool { return !matches(v, state.Domains[name]) })
	v := &viewed{created: stored.Created, model: stored.Model, topology: sync.OnceValue(func() picture.Graph {
		all := definitionsOf(d.Committed.Catalog)
		return picture.NewGraph(stored.Name, all, all)
	})}
	v.graph.turn, v.traffic.turn = make(chan struct{}, 1), make(chan struct{}, 1)
	c.byName[stored.Name] = v
	return v
}

func definitionsOf(c catalog.Catalog) (all []ast.Definition) {
	for _, kind := range parse.DomainKinds() {
		if kind.Runtime() || ast.IsSQL(kind) {
			all = slices.AppendSeq(all, c.OfKind(kind))
		}
	}
	return all
}

// definitions returns those of the domain in the request's path, if the user may read them.
func definitions(r *http.Request, view *control.View) (control.Definitions, error) {
	name, err := parseName("domain", r.PathValue("domain"))
	if err != nil {
		return control.Definitions{}, err
	}
	d, err := view.Definitions(name)
	if fault.Has(err, fault.DomainUnknown) {
		err = failureOf(err).withStatus(http.StatusNotFound)
	}
	return d, err
}

func (s *Server) graph(_ http.ResponseWriter, r *http.Request, l *login) (any, error) {
	focus, id := r.URL.Query().Get("focus"), r.URL.Query().Get("transaction")
	transaction, err := ident.ParseReference(id)
	if id != "" && err != nil {
		return nil, failf(fault.APIInvalid, "transaction must be a UUID of version 7 in its 36 character form")
	}
	view := s.config.Editor.View(r.Context(), l.user, transaction)
	d, err := definitions(r, view)
	if err != nil {
		return nil, err
	}
	name, v := d.Committed.Stored.Name, s.domains.of(d, s.config.States.State())
	g, key := v.topology(), ""
	if id != "" {
		if !view.Stages(name) {
			return nil, failf(fault.TransactionUnknown, "the user has no such open transaction on domain %s", name).
				withStatus(http.StatusNotFound)
		}
		g, key = picture.NewGraph(name, definitionsOf(d.Committed.Catalog), definitionsOf(d.Staged)), view.Revision(name)
	}
	open := r.URL.Query().Get("open")
	g, key = g.Collapse(open), fmt.Sprintf("%s open %q", key, open)
	if focus != "" && g.TooLarge() {
		key = fmt.Sprint(key, " around ", focus)
	}
	return v.graph.get(r.Context(), key, func() (any, *osclock.Deadline, error) {
		laidOut, err := g.LayOut(focus)
		return struct {
			Revision ident.Revision `json:"revision"`
			picture.Graph
		}{v.model, laidOut}, nil, err
	})
}
