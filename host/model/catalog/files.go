// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"iter"
	"path"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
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
	if to, _ := ast.ConnectionOf(def); to != nil {
		endpoint := c.definitions.At(key{ident.KindEndpoint, to.Client.Name})
		if endpoint != nil && to.Form == ast.ClientEndpoint {
			stored := *to // buffered requests are queued under the storage name, so that they survive a rename
			stored.Client.Name = endpoint.Head().StoredAs()
			to = &stored
		}
		if implied := to.ImpliedClient(c.Domain); implied != nil {
			return implied
		}
		def = c.definitions.At(key{ident.KindClient, to.Client.Name})
	}
	client, _ := def.(*ast.CreateClient)
	return client
}

// CodingOf returns the DECODE or ENCODE clause of an ingestor or emitter, and zero for other definitions.
func CodingOf(def ast.Definition) ast.Coding {
	switch def := def.(type) {
	case *ast.CreateIngestor:
		return def.Decode
	case *ast.CreateEmitter:
		return def.Sink.Encode
	}
	return ast.Coding{}
}

// UsesParquet reports whether an ingestor or emitter reads or writes Parquet.
func (c Catalog) UsesParquet(def ast.Definition) bool {
	coding := CodingOf(def)
	return coding.Format == ast.InlineParquet || IsParquetCodec(c.definitions.At(key{ident.KindCodec, coding.Codec.Name}))
}

// IsParquetCodec reports whether def, which may be nil, is a codec FROM PARQUET.
func IsParquetCodec(def ast.Definition) (is bool) {
	if codec, ok := def.(*ast.CreateCodec); ok {
		_, is = codec.Body.(*ast.ParquetCodec)
	}
	return is
}

// IsPartitioned reports whether def, which may be nil, is an emitter with PARTITION BY.
func IsPartitioned(def ast.Definition) bool {
	e, ok := def.(*ast.CreateEmitter)
	return ok && e.Sink.Options.Find(descriptor.PartitionBy) != nil
}

// File returns the file that a definition reads or writes, and the root that it counts from; both are empty if there is none.
func (c Catalog) File(def ast.Definition) (root, name string) {
	client := c.Client(def)
	if file := ast.FileOf(def, client.Terms()); file != nil {
		return descriptor.Value(client.Terms().Client, client.Config.Texts(), descriptor.Root), file.Text
	}
	return "", ""
}

// Target names the place that a definition must be the only one to write; empty if there is none. A file goes by its name alone, whichever
// connector writes it.
func (c Catalog) Target(def ast.Definition) string {
	to, sink := ast.ConnectionOf(def)
	client := c.Client(def)
	d := client.Terms()
	if !sink || d == nil || d.Sink == nil || len(d.Sink.Target) == 0 {
		return ""
	}
	if root, name := c.File(def); name != "" {
		return path.Join(root, name)
	}
	target := d.Kind
	for _, key := range d.Sink.Target {
		target += "\x00" + cmp.Or(descriptor.Value(d.Sink.Options, to.Options.Texts(), key), descriptor.Value(d.Client, client.Config.Texts(), key))
	}
	return target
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
