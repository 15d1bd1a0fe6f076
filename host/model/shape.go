// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"encoding/hex"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

var (
	spanType   = reflect.TypeFor[fault.Span]()
	nodeType   = reflect.TypeFor[ast.Node]()
	termsType  = reflect.TypeFor[*descriptor.Descriptor]()
	guestType  = reflect.TypeFor[ast.GuestNames]()
	sqlType    = reflect.TypeFor[ast.SQLText]()
	createType = reflect.TypeFor[ast.Create]()
)

// shape writes a definition, or a part of one, so that two with the same meaning give the same text: everything but spans, descriptors and IF NOT EXISTS
// (package ast). It covers new statement kinds without further code.
func shape(def any) string {
	var b strings.Builder
	writeShape(&b, reflect.ValueOf(def))
	return b.String()
}

func writeShape(b *strings.Builder, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			b.WriteString("-")
			return
		}
		writeShape(b, v.Elem())
	case reflect.Slice:
		b.WriteString("[" + strconv.Itoa(v.Len()))
		for i := range v.Len() {
			b.WriteByte(' ')
			writeShape(b, v.Index(i))
		}
		b.WriteByte(']')
	case reflect.Map:
		entries := make([]string, 0, v.Len())
		for key, value := range v.Seq2() {
			entries = append(entries, shape(key.Interface())+":"+shape(value.Interface()))
		}
		slices.Sort(entries)
		b.WriteString("{" + strings.Join(entries, " ") + "}")
	case reflect.Struct:
		writeStruct(b, v)
	case reflect.String:
		b.WriteString(strconv.Quote(v.String()))
	case reflect.Bool:
		b.WriteString(strconv.FormatBool(v.Bool()))
	case reflect.Float32, reflect.Float64:
		b.WriteString(strconv.FormatFloat(v.Float(), 'g', -1, 64))
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		b.WriteString(strconv.FormatInt(v.Int(), 10))
	default:
		b.WriteString(strconv.FormatUint(v.Uint(), 10))
	}
}

func writeStruct(b *strings.Builder, v reflect.Value) {
	if v.CanInterface() {
		if n := normalized(v.Interface()); n != nil {
			v = reflect.ValueOf(n)
		}
	}
	t := v.Type()
	b.WriteString(t.Name() + "{")
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Type == spanType || f.Type == nodeType || f.Type == termsType || f.Name == "Implied" ||
			f.Type == guestType || f.Type == sqlType || t == createType && f.Name != "Name" {
			continue
		}
		// Ingestors store the fingerprints of their codecs, so a field that is added to a released
		// codec must leave no trace while it is unused. The tag "-" marks a field that has no effect.
		if tag := f.Tag.Get("shape"); tag == "-" || tag == "omitzero" && v.Field(i).IsZero() {
			continue
		}
		b.WriteString(f.Name + ":")
		writeShape(b, v.Field(i))
		b.WriteByte(' ')
	}
	b.WriteByte('}')
}

// fixedShape is shape without what may change while a node runs: the capacity of a relay.
func fixedShape(def ast.Definition) string {
	if relay, ok := def.(*ast.CreateRelay); ok {
		bare := *relay
		bare.Capacity = ast.Uint{}
		return shape(&bare)
	}
	return shape(def)
}

// fingerprints computes the fingerprint of each definition from its own shape and those of its dependencies.
type fingerprints struct {
	c    *candidate
	made map[*entry]Fingerprint
}

func (f *fingerprints) of(e *entry) Fingerprint {
	if done, ok := f.made[e]; ok || !f.c.whole { // nobody sees the plans of a part
		return done
	}
	h := sha256.New()
	def := withoutBundleVersion(e.def)
	if relay, ok := def.(*ast.CreateRelay); ok { // its readers and writers work alike with and without state
		plain := *relay
		plain.Materialized, def = false, &plain
	}
	h.Write([]byte(fixedShape(def) + string(def.Head().StorageName))) // which tells swapped names apart
	if def.DefKind() == ident.KindSchema {
		h.Write([]byte(def.Head().StorageInfo))
	}
	for _, ref := range f.c.dependencies(e.def) {
		if on := f.c.entries[ref]; on != nil {
			below := f.of(on)
			h.Write([]byte("\n" + object(ref) + " "))
			h.Write(below[:])
		}
	}
	var sum Fingerprint
	h.Sum(sum[:0])
	f.made[e] = sum
	return sum
}

// content returns what the fingerprint of a codec would be if nothing had been renamed. The definitions
// that it depends on have different kinds, so their order does not depend on their names.
func (f *fingerprints) content(e *entry) Fingerprint {
	if !f.c.now.HasRenamed() || !f.c.whole {
		return f.of(e)
	}
	text := shape(f.c.storedForm(e.def))
	for _, ref := range f.c.dependencies(e.def) {
		if on := f.c.entries[ref]; on != nil {
			below := f.content(on)
			ref.Name = on.def.Head().StoredAs()
			text += "\n" + object(ref) + " " + string(below[:])
		}
	}
	return sha256.Sum256([]byte(text))
}

// Fingerprint identifies a plan by its complete inputs: its definition and all definitions that it
// depends on, without relay capacities and materialization. Equal fingerprints of one reference mean
// equal plans. Only those of codecs are stored; another release may compute the others differently.
type Fingerprint [32]byte

// String is the lower-case hexadecimal form.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }
