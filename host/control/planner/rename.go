// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"encoding/json"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Former returns the definition that an object had before a planned step, under whichever name. It
// returns nil if the step creates the object.
func (s Step) Former(ref ident.Ref) ast.Definition {
	def := s.After.Catalog.Find(ref)
	if def == nil {
		return nil
	}
	return s.Before.Catalog.FindStored(ref.Kind, def.Head().StoredAs())
}

// formerKey returns the key that an object had before a planned step, or zero if the step creates it.
func (s Step) formerKey(ref ident.Ref) registry.Key {
	if former := s.Former(ref); former != nil {
		return registry.Key{Kind: ref.Kind, Name: former.DefName()}
	}
	return registry.Key{}
}

// AfterUnderFormerNames returns the definitions after a planned step, with the names that the objects
// have until it commits. A new object whose name is taken until then gets one that no statement can use.
func (s Step) AfterUnderFormerNames() catalog.Catalog {
	after := s.After.Catalog
	if len(s.Change.Renames) == 0 {
		return after
	}
	undo := rename.Mapping(func(kind ident.Kind, name ident.Name) ident.Name {
		ref := ident.Ref{Kind: kind, Name: name}
		if former := s.Former(ref); former != nil {
			return former.DefName()
		}
		if s.Before.Catalog.Find(ref) != nil {
			return name + " (new)"
		}
		return name
	})
	undone := catalog.Catalog{Domain: after.Domain}
	for def := range after.All() {
		undone = undone.With(undo.Apply(after, def))
	}
	return undone
}

// finalNames returns, for each statement up to the step's last rename, the name that its object has after
// the step. The name is empty if a later statement drops the object.
func (s Step) finalNames() []ident.Name {
	var names []ident.Name
	final := map[ident.Ref]ident.Name{} // by the name before the statements that were visited
	lookUp := func(ref ident.Ref) ident.Name {
		if name, ok := final[ref]; ok {
			return name
		}
		return ref.Name
	}
	for i, stmt := range slices.Backward(s.Statements) {
		var name ident.Name
		switch one := stmt.(type) {
		case ast.Definition:
			name = lookUp(ident.Ref{Kind: one.DefKind(), Name: one.DefName()})
		case *ast.Drop:
			for _, dropped := range one.Names() {
				final[ident.Ref{Kind: one.Kind, Name: dropped.Name}] = ""
			}
		case *ast.Alter:
			name = lookUp(ident.Ref{Kind: one.Kind, Name: one.NewName().Name})
			final[ident.Ref{Kind: one.Kind, Name: one.Name.Name}] = name
			if names == nil && one.Renames() {
				names = make([]ident.Name, i+1)
			}
		}
		if names != nil {
			names[i] = name
		}
	}
	return names
}

// storedGuest is the descriptor of a WASM processor whose guest knows previous names or fields.
type storedGuest struct {
	Outputs ast.GuestNames `json:"outputs"`
	// Info is ast.Create.StorageInfo.
	Info json.RawMessage `json:"info,omitempty"`
}

func guestDescriptor(w *ast.CreateWASM) string {
	info := w.Head().StorageInfo
	if len(w.GuestNames) == 0 && info == "" {
		return ""
	}
	text, _ := json.Marshal(storedGuest{w.GuestNames, json.RawMessage(info)}) // info is valid JSON
	return string(text)
}

func restoreGuestNames(w *ast.CreateWASM, descriptor string) error {
	if descriptor == "" {
		return nil
	}
	var stored storedGuest
	err := json.Unmarshal([]byte(descriptor), &stored)
	w.GuestNames, w.Head().StorageInfo = stored.Outputs, string(stored.Info)
	return err
}
