// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/session/script"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/filesums"
	"github.com/nervix-go/nervix/internal/process"
	"github.com/nervix-go/nervix/internal/sqlscript"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// A source verifies only the bytes near its position, and cannot retract rows. So `nervixd sql` keeps
// checksums of whole files in the data directory, and resets a table if one of its files was rewritten.
// The new checksums are stored after the reset has committed, so a crash at worst repeats it.
const inputsFile = "input-checksums"

// inputLedger manages inputsFile. The zero value, for a run without --data, does nothing.
type inputLedger struct {
	data string // the absolute data directory
	// records has an entry "domain.table" for each table, including those of earlier scripts.
	records map[string]inputRecord
	tables  []*inputTable
	// firstSums computes now.Files of the tables that have no record, while the node opens.
	firstSums sync.WaitGroup
}

// inputRecord describes the files from which the state of a table was computed.
type inputRecord struct {
	Files []filesums.File
	// Flags is the Key of the flags with which a quoted path was read.
	Flags string
	// Departed counts the files that are gone but still count. It holds for the script with the
	// checksum Script, because another query starts with the files that remain.
	Departed int
	Script   uint32
}

// inputTable is a table of the script that reads local files to their end.
type inputTable struct {
	ref    ident.Ref
	source filesums.Source
	now    inputRecord
	keyed  bool
	// unread reports that nothing in the script reads the table.
	unread bool
	// verified reports that an earlier run has stored checksums.
	verified bool
	// missing reports that the table's only file is gone.
	missing bool
	// changed is the reason why the stored results are outdated, or is empty.
	changed string
	// computes reports that the query or some state depends on the table. replays reports that all
	// other inputs of those can be read again too.
	computes, replays bool
	// rebuilds has the ingestors of those inputs.
	rebuilds []ident.Ref
}

func (t *inputTable) key() string { return string(t.ref.Domain) + "." + string(t.ref.Name) }

func (t *inputTable) storedIn(d *registry.Domain) bool {
	if d == nil || d.Name != t.ref.Domain {
		return false
	}
	_, exists := d.Definitions.Get(registry.Key{Kind: ident.KindTable, Name: t.ref.Name})
	return exists
}

// compareInputs sets s.inputs. It runs before the node opens, and changes nothing. The caller must
// wait for s.inputs.firstSums.
func (s *sqlRun) compareInputs(o SQLOptions) error {
	if o.Data == "" {
		return nil
	}
	l := &s.inputs
	if err := l.load(o.Data); err != nil {
		return err
	}
	for _, definitions := range s.Catalogs {
		for def := range definitions.OfKind(ident.KindTable) {
			t := s.newInputTable(definitions, def)
			if t == nil {
				continue
			}
			before, known := l.records[t.key()]
			if !known && t.unread {
				continue
			}
			t.verified = known
			var found filesums.Result
			if known {
				found = t.source.Compare(before.Files, l.matches(t))
			}
			t.missing = found.Missing
			t.now = inputRecord{Files: found.Files, Script: crc32.ChecksumIEEE([]byte(s.Original))}
			if before.Script == t.now.Script {
				t.now.Departed = before.Departed + found.Departed
			}
			for _, inferred := range s.Tables {
				if sqlscript.IsImplied(def) && inferred.Name == string(def.DefName()) {
					t.now.Flags = inferred.OptionsKey()
				}
			}
			if found.Rewritten != "" {
				t.changed = plain.Line(found.Rewritten) + " was rewritten"
			} else if t.now.Flags != before.Flags {
				t.changed = "an option of read_csv, --encoding or --header has changed"
			}
			l.tables = append(l.tables, t)
		}
	}
	// A first checksum decides nothing. It only has to be stored before the table is read.
	l.firstSums.Go(func() {
		for _, t := range l.tables {
			if !t.verified {
				t.now.Files = t.source.Compare(nil, l.matches(t)).Files
			}
		}
	})
	return nil
}

// newInputTable returns nil unless a table reads local files to their end.
func (s *sqlRun) newInputTable(definitions catalog.Catalog, table ast.Definition) *inputTable {
	ref := ident.Ref{Domain: definitions.Domain, Kind: ident.KindIngestor, Name: table.DefName()}
	ingestor, ok := definitions.Find(ref).(*ast.CreateIngestor)
	if !ok {
		return nil
	}
	root, pattern := definitions.File(ingestor)
	if pattern == "" || sqlparts.Endless(definitions, ref.Name) {
		return nil
	}
	root = fileroot.Folder(root, s.FileRoot)
	if filepath.IsAbs(pattern) {
		pattern, _ = filepath.Rel(root, pattern) // both are absolute
	}
	t := &inputTable{ref: ref, replays: true, source: filesums.Source{
		Root: root, Pattern: filepath.Clean(pattern),
		Parquet: definitions.UsesParquet(ingestor), Whole: ingestor.Source.Options.Texts()["whole"] == "true",
	}}
	t.keyed = ast.AsKeyedTable(table) != nil
	// A reset erases all state downstream, including what other sources have contributed to it.
	below := []ident.Ref{ref}
	for i := 0; i < len(below); i++ {
		for next := range definitions.Downstream(below[i]) {
			if !slices.Contains(below, next) {
				below = append(below, next)
			}
		}
		if !model.CountsRows(below[i].Kind) && below[i].Name != s.View.Name {
			continue
		}
		t.computes = true
		for _, other := range model.IngestorsAbove(definitions, below[i]) {
			t.rebuilds = append(t.rebuilds, other)
			def := definitions.Find(other)
			keyed := ast.AsKeyedTable(definitions.Find(definitions.Declared(other))) != nil
			rewinds := ast.IsGenerated(def) && definitions.Client(def).Traits().Replayable && astutil.ConsumerGroup(def) == ""
			t.replays = t.replays && (keyed || rewinds)
		}
	}
	t.unread = !slices.ContainsFunc(below[1:], func(ref ident.Ref) bool { return ref.Kind != ident.KindRelay })
	return t
}

func (l *inputLedger) load(data string) (err error) {
	if data, err = filepath.Abs(data); err != nil {
		return err
	}
	l.data = data
	path := filepath.Join(data, inputsFile)
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &l.records)
	}
	if l.records == nil {
		l.records = map[string]inputRecord{}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(process.Stderr, "warning: cannot read %s, so a rewritten file may go unnoticed: %v\n", path, err)
	}
	return nil
}

func (l *inputLedger) store() error {
	if len(l.records) == 0 {
		return nil
	}
	text, _ := json.Marshal(l.records) // these types always encode
	return datadir.ReplaceFile(filepath.Join(l.data, inputsFile), text)
}

// matches lists the files of a table. Its source reports any errors, and never reads the data directory.
func (l *inputLedger) matches(t *inputTable) []string {
	names, _ := sqlscript.MatchingFiles(t.source.Root, t.source.Pattern)
	return slices.DeleteFunc(names, func(name string) bool {
		return strings.HasPrefix(filepath.Join(t.source.Root, name), l.data+string(filepath.Separator))
	})
}

func (s *sqlRun) canReset(t *inputTable, stored *registry.Domain) bool {
	return t.computes && t.replays && s.resetStatements(t, stored) != nil
}

// resetStatements returns the statements that discard what was computed from a table, or nil if that is
// not safe. stored is used only for a table with a key.
func (s *sqlRun) resetStatements(t *inputTable, stored *registry.Domain) (statements []string) {
	if !t.keyed {
		return []string{print.Statement(&ast.ResetIngestor{Name: ast.Ident{Name: t.ref.Name}})}
	}
	// RESET would keep the keys that the file no longer has. So the table is dropped after its readers,
	// provided that those are views which the script creates again.
	domain, _ := planner.Read(stored, planner.Domain{})
	definitions := domain.Catalog
	visited := map[ident.Ref]bool{}
	safe := true
	var visit func(ident.Ref)
	visit = func(ref ident.Ref) {
		owner := definitions.Declared(ref)
		if visited[owner] {
			return
		}
		visited[owner] = true
		for _, part := range slices.AppendSeq([]ident.Ref{owner}, definitions.Parts(owner)) {
			for reader := range definitions.Referrers(part) {
				visit(reader)
			}
		}
		inScript := func(c catalog.Catalog) bool { return c.Domain == stored.Name && c.Find(owner) != nil }
		safe = safe && (sqlscript.IsImplied(definitions.Find(owner)) ||
			ast.IsSQL(owner.Kind) && slices.ContainsFunc(s.Catalogs, inScript))
		statements = append(statements, fmt.Sprintf("DROP %s `%s`", owner.Kind, owner.Name))
	}
	visit(t.ref)
	if !safe {
		return nil
	}
	return statements
}

// resetsIn reports whether resetRewritten will reset a table of a domain. s may be nil.
func (s *sqlRun) resetsIn(d *registry.Domain) bool {
	return s != nil && slices.ContainsFunc(s.inputs.tables, func(t *inputTable) bool {
		return t.changed != "" && t.storedIn(d) && s.canReset(t, d)
	})
}

// resetRewritten resets the tables whose files have changed. Their domains must not have resumed;
// applying the script starts them.
func (r *fileRun) resetRewritten(ctx context.Context) error {
	s := r.sql
	if s == nil {
		return nil
	}
	s.inputs.firstSums.Wait()
	state := r.node.Control().State
	s.resumed = len(s.inputs.tables) == 0 && len(state().Domains) > 0
	for _, t := range s.inputs.tables {
		d := state().Domains[t.ref.Domain]
		switch {
		case !t.storedIn(d):
			t.now.Departed = 0
			t.missing = false
		case t.changed == "":
			s.resumed = true
		case s.canReset(t, d):
			if err := r.resetTable(ctx, t, d, d.Status == registry.Running); err != nil {
				return err
			}
		default:
			s.resumed = s.resumed || t.computes
			if err := r.markRewritten(ctx, t, d); err != nil {
				return err
			}
		}
	}
	for _, t := range s.inputs.tables {
		departed := t.now.Departed
		if t.missing {
			departed++
		}
		if departed > 0 && s.CreateOutput != "" {
			fmt.Fprintf(process.Stderr, "note: %s: the result includes the rows of removed or rotated files (%d); "+
				"to leave them out, use a new --data\n", plain.Line(t.source.Pattern), departed)
		}
		s.inputs.records[t.key()] = t.now
	}
	return s.inputs.store()
}

// markRewritten marks a table that cannot be reset as incomplete, and also the views that replay it.
func (r *fileRun) markRewritten(ctx context.Context, t *inputTable, d *registry.Domain) error {
	if t.computes {
		fmt.Fprintf(process.Stderr, "warning: %s, but its earlier rows still count, because a reset "+
			"would affect another source or sink\n  hint: start with a new --data\n", t.changed)
	} else { // a reset would only make the emitters repeat the other files
		fmt.Fprintf(process.Stderr, "warning: %s, and the rows that were emitted from it are not corrected\n", t.changed)
	}
	domain, _ := planner.Read(d, planner.Domain{})
	for def := range domain.Catalog.OfKind(ident.KindIngestor) {
		if !ast.IsGenerated(def) || sqlparts.TableOf(domain.Catalog, def.(*ast.CreateIngestor)) != t.ref.Name {
			continue
		}
		key := registry.Key{Kind: ident.KindIngestor, Name: def.DefName()}
		if err := r.node.Mark(ctx, d, key, ingestor.SourceChange(t.changed)); err != nil {
			return err
		}
	}
	return nil
}

// resetTable makes a table and its views start again at the beginning, after stopping the domain if stop is set.
func (r *fileRun) resetTable(ctx context.Context, t *inputTable, d *registry.Domain, stop bool) error {
	fmt.Fprintf(process.Stderr, "note: %s, so what depends on table %s is computed again\n", t.changed, t.ref.Name)
	for _, other := range r.sql.inputs.tables {
		if other == t || slices.Contains(t.rebuilds, other.ref) {
			other.now.Departed = 0
			other.missing = false
		}
	}
	selected := r.domain
	defer func() { r.domain = selected }()
	r.domain = t.ref.Domain
	statements := r.sql.resetStatements(t, d)
	if stop {
		statements = slices.Insert(statements, 0, "STOP")
	}
	for _, statement := range statements {
		if errs := r.execute(ctx, statement); len(errs) > 0 {
			return r.refuse(script.Unlocated(errs))
		}
	}
	return nil
}

// repeatAfterGaps computes final rows again if a source has found a rewritten file that had no checksum,
// as in a data directory of release 0.4.
func (r *fileRun) repeatAfterGaps(ctx context.Context, o Options) error {
	s := r.sql
	if s.CreateOutput == "" || len(s.inputs.tables) == 0 {
		return nil
	}
	ingestors := r.node.Engine().Report().Ingestors
	for _, t := range s.inputs.tables {
		reread := func(i engine.IngestorReport) bool {
			return i.Domain == t.ref.Domain && i.Table == t.ref.Name && i.Gaps.LastCause == connector.GapRewritten
		}
		if t.verified || t.keyed || !s.canReset(t, nil) || !slices.ContainsFunc(ingestors, reread) {
			continue
		}
		t.changed = plain.Line(t.source.Pattern) + " was rewritten"
		if err := r.resetTable(ctx, t, nil, false); err != nil {
			return err
		}
		if err := r.watch(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

// recordGrowth extends the checksums to what was appended during the run, which the sources may have
// read. After any other change it keeps them, so that the next run finds it. s may be nil.
func (s *sqlRun) recordGrowth() error {
	if s == nil {
		return nil
	}
	l := &s.inputs
	for _, t := range l.tables {
		record := l.records[t.key()]
		names := l.matches(t)
		if !t.source.Grown(record.Files, names) {
			continue
		}
		if found := t.source.Compare(record.Files, names); found.Rewritten == "" && found.Departed == 0 {
			record.Files = found.Files
			l.records[t.key()] = record
			if err := l.store(); err != nil {
				return err
			}
		}
	}
	return nil
}
