// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"iter"
	"path"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

type writer struct {
	file    string
	emitter ident.Name
}

func (w writer) Compare(o writer) int {
	return cmp.Or(strings.Compare(w.file, o.file), cmp.Compare(w.emitter, o.emitter))
}

// Client is the client of an ingestor or emitter, and of a client itself; nil without one.
func (c Catalog) Client(def ast.Definition) *ast.CreateClient {
	switch one := def.(type) {
	case *ast.CreateIngestor:
		def = c.definitions.At(key{ident.KindClient, one.Source.ClientName().Name})
	case *ast.CreateEmitter:
		def = c.definitions.At(key{ident.KindClient, one.Sink.ClientName().Name})
	}
	client, _ := def.(*ast.CreateClient)
	return client
}

// Root is the folder of the client of a definition; empty without one.
func (c Catalog) Root(def ast.Definition) string {
	if client := c.Client(def); client != nil && client.Config.Find("root") != nil {
		return client.Config.Find("root").Text
	}
	return ""
}

// Target is the file that a definition writes, by its name alone; empty if it writes none.
func (c Catalog) Target(def ast.Definition) string {
	if e, emits := def.(*ast.CreateEmitter); emits && c.Client(e) != nil {
		if sink, ok := e.Sink.(*ast.FileSink); ok {
			return path.Join(c.Root(e), sink.Path.Value)
		}
	}
	return ""
}

// Writers yields the emitters that have a Target, by name.
func (c Catalog) Writers(file string) iter.Seq[ident.Ref] {
	return func(yield func(ident.Ref) bool) {
		for w := range c.writers.From(writer{file: file}) {
			if w.file != file || !yield(c.ref(key{ident.KindEmitter, w.emitter})) {
				return
			}
		}
	}
}

// writersThrough lists the writers whose file depends on a definition.
func (c Catalog) writersThrough(def ast.Definition) (list []writer) {
	if def.DefKind() == ident.KindClient {
		for ref := range c.Referrers(c.Ref(def)) {
			list = append(list, c.writersThrough(c.Find(ref))...)
		}
	} else if file := c.Target(def); file != "" {
		list = append(list, writer{file, def.DefName()})
	}
	return list
}
