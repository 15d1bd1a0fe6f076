// SPDX-License-Identifier: Apache-2.0

// Package sinkid identifies where emitters write. Its results are stored in definitions and in state,
// so they must be the same in every release.
package sinkid

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Of identifies where an emitter writes. It is stored.
func Of(definitions catalog.Catalog, emitter *ast.CreateEmitter) string {
	reader := retired.ReaderName(emitter.StoredAs())
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%s %q", reader, Destination(definitions, emitter))))
}

// Emitters returns the emitters of a view by their Of.
func Emitters(definitions catalog.Catalog, view ident.Name) map[string]*ast.CreateEmitter {
	sinks := map[string]*ast.CreateEmitter{}
	for reader := range definitions.Downstream(ident.Ref{Domain: definitions.Domain, Kind: ident.KindRelay, Name: view}) {
		if emitter, ok := definitions.Find(reader).(*ast.CreateEmitter); ok {
			sinks[Of(definitions, defaults.Expand(definitions, emitter).(*ast.CreateEmitter))] = emitter
		}
	}
	return sinks
}

// Destination returns the names that say where an emitter writes. They are part of BackfillOp.
func Destination(c catalog.Catalog, def *ast.CreateEmitter) (names []string) {
	if client := c.Find(ident.Ref{Kind: ident.KindClient, Name: def.Sink.Client.Name}); client != nil {
		names = append(names, string(retired.OriginalOf(c, client).StorageName))
	}
	return append(names, Location(def)...)
}

// locationOptions has the options of a sink that make up a Location.
var locationOptions = []string{"path", "table", "topic", "subject", "queue", "bucket", "prefix"}

// CopyDestination copies the client and the Location of src to dst. Their clients must be of one type.
func CopyDestination(dst, src *ast.CreateEmitter) {
	dst.Sink.Client.Name = src.Sink.Client.Name
	if src.Sink.Inline() { // the form implies the client
		dst.Sink.Form = src.Sink.Form
	}
	old := dst.Sink.Options.Entries
	dst.Sink.Options.Entries = nil
	for _, option := range src.Sink.Options.Entries {
		if slices.Contains(locationOptions, option.Key.Value) {
			dst.Sink.Options.Entries = append(dst.Sink.Options.Entries, option)
		}
	}
	for _, option := range old {
		if !slices.Contains(locationOptions, option.Key.Value) {
			dst.Sink.Options.Entries = append(dst.Sink.Options.Entries, option)
		}
	}
}

// Location is Destination without the client.
func Location(def *ast.CreateEmitter) (names []string) {
	options := def.Sink.Options.Texts()
	for _, key := range locationOptions {
		names = append(names, options[key])
	}
	return names
}

// UnqualifiedLocation is Location without what may differ between two spellings of a table: its schema, quotes
// and case.
func UnqualifiedLocation(def *ast.CreateEmitter) []string {
	names := Location(def)
	_, names[tableIndex] = splitTable(def)
	return names
}

// tableIndex is the index of the table in a Location.
const tableIndex = 1

func splitTable(def *ast.CreateEmitter) (qualifier, table string) {
	name := strings.NewReplacer(`"`, "", "`", "").Replace(strings.ToLower(Location(def)[tableIndex]))
	end := strings.LastIndexByte(name, '.') + 1
	return name[:end], name[end:]
}

// MayCoincide reports whether two emitters could write to the same place if their clients are of one type. The
// addresses of those prove nothing, since a server can have several.
func MayCoincide(a, b *ast.CreateEmitter) bool {
	qualifierA, _ := splitTable(a)
	qualifierB, _ := splitTable(b)
	sameSchema := qualifierA == qualifierB || qualifierA == "" || qualifierB == ""
	return sameSchema && slices.Equal(UnqualifiedLocation(a), UnqualifiedLocation(b))
}

// backfillPrefix is the operation of a backfill, which consists of inserts.
const backfillPrefix = "insert"

// BackfillOp returns the value of ast.OpField with which a result table sends its current rows to one
// emitter. The relay passes them to all readers, and the others skip them. The value depends on where the
// emitter writes, so that a new destination gets the rows too. It is stored, and must not change.
func BackfillOp(c catalog.Catalog, def *ast.CreateEmitter) string {
	identity := append([]string{string(retired.ReaderName(def.StoredAs()))}, Destination(c, def)...)
	var columns []string // the existing rows need the values of a new one too
	for _, v := range def.Sink.Values.Entries {
		columns = append(columns, v.Key.Value)
	}
	slices.Sort(columns)
	identity = append(identity, columns...)
	if resets := TargetResets(def); resets > 0 {
		identity = append(identity, fmt.Sprint("\x00", resets))
	}
	return fmt.Sprintf("%s:%.8x", backfillPrefix, sha256.Sum256(fmt.Appendf(nil, "%q", identity)))
}

// Target is the part of an emitter's ast.Create.StorageInfo that describes the table it creates.
type Target struct {
	// TargetResets counts the resets upstream of an emitter with CREATE IF MISSING. After each, it may
	// create its table again. It also counts the backfills that replace discarded changes.
	TargetResets int `json:"target_resets,omitzero"`
	// ChangedTypes is a hash of the columns whose types the emitter of a mirror must alter, and of
	// the replacement of its table.
	ChangedTypes string `json:"changed_types,omitzero"`
}

// Encode returns the StorageInfo of an emitter that has no other.
func (t Target) Encode() string {
	if t == (Target{}) {
		return ""
	}
	text, _ := json.Marshal(t) // none of its types can fail
	return string(text)
}

// TargetResets returns Target.TargetResets, or 0 if def is nil, is no emitter or has a malformed record.
func TargetResets(def ast.Definition) int {
	if def == nil || def.DefKind() != ident.KindEmitter || def.Head().StorageInfo == "" {
		return 0
	}
	var t Target
	if err := json.Unmarshal([]byte(def.Head().StorageInfo), &t); err != nil {
		return 0
	}
	return t.TargetResets
}
