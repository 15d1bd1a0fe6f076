// SPDX-License-Identifier: Apache-2.0

// Package listing answers LIST from a committed state, for people and as JSON.
package listing

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// PageBytes ends a page of definitions; a single greater one is a page of its own.
	PageBytes = 1 << 20
	// MaxBytes bounds a list that is not paged, so that it fits a frame.
	MaxBytes = 3 << 20
)

// Answer has one line of Text and one element of the array JSON for each object, ascending by name.
type Answer struct {
	Text string
	JSON []byte
}

type entry struct {
	Name       ident.Name      `json:"name"`
	Uses       []string        `json:"uses,omitempty"`
	Definition string          `json:"definition,omitempty"`
	Descriptor json.RawMessage `json:"descriptor,omitempty"`
}

type user struct {
	Name   ident.Name `json:"name"`
	Admin  bool       `json:"admin"`
	Grants []grant    `json:"grants"`
}

type grant struct {
	Right  string       `json:"right"`
	Domain ident.Domain `json:"domain"`
}

// Users lists the named users with their rights as they were granted.
func Users(s *registry.State, names ...ident.Name) Answer {
	var p page
	for _, name := range names {
		u, held := user{name, s.May(name, ident.RightAdmin, ""), []grant{}}, s.Users[name].Grants
		var words []string
		if u.Admin {
			words = append(words, "ADMIN")
		}
		for _, domain := range slices.Sorted(maps.Keys(held)) {
			for _, r := range []ident.Right{ident.RightRead, ident.RightWrite} {
				if held[domain]&r != 0 {
					u.Grants, words = append(u.Grants, grant{r.String(), domain}), append(words, r.On(domain))
				}
			}
		}
		p.add(string(name)+" ("+cmp.Or(strings.Join(words, ", "), "no rights")+")", encode(u))
	}
	return p.answer()
}

// Connectors lists kinds with their keys, and in JSON with their whole descriptors.
func Connectors(all map[string]*descriptor.Descriptor) Answer {
	var p page
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		d := all[kind]
		line := kind + " client" + keys(d.Client)
		if d.Source != nil {
			line += " source" + keys(d.Source.Options)
		}
		if d.Sink != nil {
			line += " sink" + keys(d.Sink.Options)
		}
		p.add(line, encode(entry{Name: ident.Name(kind), Descriptor: encode(d)}))
	}
	return p.answer()
}

func keys(options []descriptor.Option) string {
	names := make([]string, len(options))
	for i, o := range options {
		names[i] = o.Name
	}
	return "(" + strings.Join(names, ", ") + ")"
}

// Objects lists the definitions of one kind, as Text shows them. A list above MaxBytes is `request.unsupported`.
func Objects(state *registry.State, user ident.Name, d *registry.Domain, s *ast.ListObjects) (Answer, error) {
	var p page
	for key, def := range d.OfKind(s.Kind) {
		if s.After != nil && key.Name <= s.After.Name {
			continue
		}
		e := entry{Name: key.Name}
		if s.Definitions {
			text, err := Text(state, user, d, def)
			if err != nil {
				return Answer{}, err
			}
			e.Definition, e.Descriptor = text, []byte(def.Descriptor)
		}
		line, element := render(def, e)
		size := p.text.Len() + len(p.data) + len(line) + len(element)
		if s.Definitions && size > PageBytes && len(p.data) > 0 {
			break
		}
		if !s.Definitions && size > MaxBytes {
			why := fmt.Sprintf("the list has more than %d bytes; read it in pages with LIST %s WITH DEFINITIONS [AFTER name]", MaxBytes, s.Kind.Plural())
			return Answer{}, fault.New(fault.RequestUnsupported, "", ident.Ref{}, why, nil)
		}
		p.add(line, element)
	}
	return p.answer(), nil
}

func render(def *registry.Definition, e entry) (line string, element []byte) {
	for _, k := range def.Dependencies {
		e.Uses = append(e.Uses, k.Kind.String()+" "+string(k.Name))
	}
	if line = string(e.Name); len(e.Uses) > 0 {
		line += " (" + strings.Join(e.Uses, ", ") + ")"
	}
	return line, encode(e)
}

func encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // strings always encode
	return bytes.TrimSpace(b.Bytes())
}

type page struct {
	text strings.Builder
	data []byte
}

func (p *page) add(line string, element []byte) {
	p.text.WriteString(line + "\n")
	if len(p.data) > 0 {
		p.data = append(p.data, ',')
	}
	p.data = append(p.data, element...)
}

func (p *page) answer() Answer {
	return Answer{p.text.String(), slices.Concat([]byte("["), p.data, []byte("]"))}
}
