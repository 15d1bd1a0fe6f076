// SPDX-License-Identifier: Apache-2.0

// Package external identifies the places outside a domain that it cannot share with a copy of
// itself: the targets of its emitters, the sources that it acknowledges, and its endpoints.
//
// A Place does not depend on the name of a domain, client or operator, nor on a login. These two
// emitters have the same:
//
//	TO POSTGRES a INSERT TO TABLE 'totals'         -- 'addr' = 'postgres://ann@db/shop'
//	TO POSTGRES b INSERT TO TABLE 'public.totals'  -- 'addr' = 'postgres://bob@db/shop'
//
// Two host names of one server give different places.
package external

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A Place is a hash of the names that locate something. It is stored, so every release must compute
// the same one.
type Place = string

// Kinds are the kinds of definition that can use a place.
var Kinds = []ident.Kind{ident.KindEmitter, ident.KindIngestor, ident.KindEndpoint}

func placeOf(names ...string) Place {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", names))
	return fmt.Sprintf("%x", sum[:16])
}

// Address returns the place of an endpoint on one of its hosts.
func Address(a catalog.Address) Place { return placeOf("address", a.Host, a.Path) }

// Places returns the places that a definition uses, which may be nil. It has one for each host of
// an endpoint, and for each server in a list.
func Places(c catalog.Catalog, def ast.Definition) []Place {
	switch def := def.(type) {
	case *ast.CreateEmitter:
		return targetPlaces(c, def)
	case *ast.CreateIngestor:
		return sourcePlaces(c, def)
	case *ast.CreateEndpoint:
		return endpointPlaces(c, def)
	}
	return nil
}

func endpointPlaces(c catalog.Catalog, def *ast.CreateEndpoint) (places []Place) {
	vhost, ok := c.Find(ident.Ref{Kind: ident.KindVhost, Name: def.Vhost.Name}).(*ast.CreateVhost)
	if !ok {
		return nil
	}
	for _, host := range vhost.Hosts {
		places = append(places, Address(catalog.Address{Host: ast.HostName(host.Value), Path: def.DecodedPath()}))
	}
	return places
}

func targetPlaces(c catalog.Catalog, def *ast.CreateEmitter) []Place {
	if target := c.Target(def); target != "" {
		return []Place{placeOf("exclusive target", target)}
	}
	conn, ok := connectionOf(c, def, &def.Sink.Connection)
	switch {
	case !ok:
		return nil
	case !conn.hasPlaces():
		return conn.places("target", slices.Sorted(maps.Keys(conn.options)))
	}
	return conn.places("target", conn.traits.Places.Writes)
}

func sourcePlaces(c catalog.Catalog, def *ast.CreateIngestor) (places []Place) {
	if def.Source.Form == ast.ClientEndpoint {
		return Places(c, c.Find(ident.Ref{Kind: ident.KindEndpoint, Name: def.Source.Client.Name}))
	}
	conn, ok := connectionOf(c, def, &def.Source.Connection)
	if !ok {
		return nil
	}
	if !conn.hasPlaces() {
		if conn.traits.Live || conn.traits.Replayable && conn.options[descriptor.Group] == "" {
			return nil
		}
		return conn.places("source", slices.Sorted(maps.Keys(conn.options)))
	}
	for _, consumer := range conn.traits.Places.Consumers {
		if conn.uses(consumer) {
			places = append(places, conn.places("source", consumer.Keys)...)
		}
	}
	return places
}

// connection has the settings of an ingestor or emitter, and those of its client.
type connection struct {
	kind            string
	traits          descriptor.Traits
	config, options map[string]string
}

// connectionOf returns false if def has no connector.
func connectionOf(c catalog.Catalog, def ast.Definition, to *ast.Connection) (connection, bool) {
	client := c.Client(def)
	if to.Form == ast.ClientRows || client.Terms() == nil {
		return connection{}, false
	}
	conn := connection{
		kind: client.Terms().Kind, traits: client.Traits(), config: client.Config.Texts(), options: to.Options.Texts(),
	}
	// A replacement of a bundled connector reaches the same servers.
	if builtin := client.Type.Traits(); !conn.hasPlaces() && builtin.Places != nil {
		conn.traits = builtin
	}
	return conn, true
}

func (c connection) hasPlaces() bool {
	return c.traits.Places != nil && len(c.traits.Places.Server) > 0
}

func (c connection) value(key string) string { return cmp.Or(c.options[key], c.config[key]) }

func (c connection) uses(consumer descriptor.Consumer) bool {
	isUnset := func(key string) bool { return c.value(key) == "" }
	return len(consumer.Keys) > 0 && !slices.ContainsFunc(consumer.Keys, isUnset) &&
		strings.HasPrefix(c.value(consumer.Keys[0]), consumer.Prefix)
}

// places returns the place that some keys name, on each server.
func (c connection) places(role string, keys []string) (places []Place) {
	names := []string{role, c.kind}
	for _, key := range keys {
		value := c.value(key)
		if key == descriptor.TableOption {
			value = canonicalTable(value)
		}
		names = append(names, key, value)
	}
	if !c.hasPlaces() {
		return []Place{placeOf(append(names, fmt.Sprintf("%q", c.config))...)}
	}
	for _, key := range c.traits.Places.Server[1:] {
		names = append(names, c.config[key])
	}
	for _, server := range canonicalServers(c.config[c.traits.Places.Server[0]]) {
		places = append(places, placeOf(append(slices.Clip(names), server)...))
	}
	return places
}

// canonicalTable removes quotes, case and the default schema from the name of a table.
func canonicalTable(name string) string {
	name = strings.NewReplacer(`"`, "", "`", "").Replace(strings.ToLower(name))
	return strings.TrimPrefix(name, "public.")
}

// canonicalServers reduces a URL to its host and path, or splits a list of hosts.
func canonicalServers(address string) (servers []string) {
	canonicalHost := func(host string) string {
		return strings.Replace(strings.ToLower(strings.TrimSpace(host)), "localhost", "127.0.0.1", 1)
	}
	parsed, err := url.Parse(address)
	if err == nil && parsed.Host != "" {
		return []string{canonicalHost(parsed.Host) + strings.TrimSuffix(parsed.Path, "/")}
	}
	if strings.Contains(address, "://") { // a comma may be part of its password
		return []string{address}
	}
	for host := range strings.SplitSeq(address, ",") {
		servers = append(servers, canonicalHost(host))
	}
	return servers
}
