// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"encoding/json"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// storedSQL is the descriptor of a table, a view or a generated definition.
type storedSQL struct {
	SQL struct {
		Generated *ast.Generated `json:"generated,omitempty"`
		Compiled  *ast.Compiled  `json:"compiled,omitempty"`
	} `json:"sql"`
	// Info is ast.Create.StorageInfo.
	Info json.RawMessage `json:"info,omitempty"`
}

// sqlPrefix starts every storedSQL and no other descriptor.
const sqlPrefix = `{"sql":`

func sqlDescriptor(head *ast.Create) string {
	stored := storedSQL{Info: json.RawMessage(head.StorageInfo)}
	stored.SQL.Generated, stored.SQL.Compiled = head.Generated, head.Compiled
	text, _ := json.Marshal(stored) // Info is valid JSON
	return string(text)
}

func restoreSQL(head *ast.Create, descriptor string) error {
	var stored storedSQL
	err := json.Unmarshal([]byte(descriptor), &stored)
	head.Generated, head.Compiled, head.StorageInfo = stored.SQL.Generated, stored.SQL.Compiled, string(stored.Info)
	return err
}

// StoredOwner returns the table or view that owns a committed definition, or the zero value. private
// is as in ast.IsPrivate. def may be nil.
func StoredOwner(def *registry.Definition) (owner ast.Object, private bool) {
	if def == nil || !strings.HasPrefix(def.Descriptor, sqlPrefix) {
		return ast.Object{}, false
	}
	var head ast.Create
	err := restoreSQL(&head, def.Descriptor)
	if err != nil || head.Generated == nil { // Read reports the error
		return ast.Object{}, false
	}
	return head.Generated.Owner, head.Generated.Owner.Name != def.Key.Name
}
