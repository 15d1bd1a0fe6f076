// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/session/script"
	"github.com/nervix-go/nervix/internal/process"
)

// A row is acknowledged when the printer has it, because sorting needs all input first. So a run that
// ends early has stored positions beyond rows that it never printed. unprintedFile is in the data
// directory while there may be such rows, and makes the next run repeat the query.
const unprintedFile = "unprinted-rows"

// unprintedMarker manages unprintedFile. The zero value does nothing.
type unprintedMarker struct {
	path string
	// found means that an earlier run left the file, and handled that this run may remove it.
	found, handled bool
}

// findUnprinted sets s.unprinted. Final rows need no marker, because each run prints all of them.
func (s *sqlRun) findUnprinted(data string) {
	if data != "" && s.CreateOutput == "" {
		path := filepath.Join(data, unprintedFile)
		_, err := os.Stat(path)
		s.unprinted = unprintedMarker{path: path, found: err == nil}
	}
}

// markUnprinted creates the file if rows will pass the printer. s may be nil.
func (s *sqlRun) markUnprinted() error {
	if s == nil || s.unprinted.path == "" || s.printer == nil {
		return nil
	}
	if err := os.WriteFile(s.unprinted.path, nil, 0o600); err != nil {
		return err
	}
	// Positions are fsynced, so the file must survive a power loss too.
	dir, err := os.Open(filepath.Dir(s.unprinted.path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// repeatsIn reports whether the query is in the given domain and must start again. s may be nil.
func (s *sqlRun) repeatsIn(domain ident.Domain) bool {
	return s != nil && s.unprinted.found && s.Repeatable && s.View.Domain == domain
}

// recoverUnprinted drops the query if an earlier run left rows unprinted, so that applying the script
// creates it again and replays its tables. The domain must not have resumed.
func (r *fileRun) recoverUnprinted(ctx context.Context) error {
	s := r.sql
	if s == nil || s.unprinted.path == "" {
		return nil
	}
	const warning = "warning: the previous run may not have printed all its rows"
	if d := r.node.Control().State().Domains[s.View.Domain]; d != nil && s.repeatsIn(d.Name) {
		fmt.Fprintln(process.Stderr, warning+", so the query starts again at the beginning")
		if err := r.dropQuery(ctx, d); err != nil {
			return err
		}
	} else if s.unprinted.found && !s.Repeatable {
		fmt.Fprintln(process.Stderr, warning+", and they are not read again; for reliable output, use an emitter")
	}
	s.unprinted.handled = true
	return s.markUnprinted()
}

func (r *fileRun) dropQuery(ctx context.Context, d *registry.Domain) error {
	r.domain = d.Name
	for _, key := range []registry.Key{
		{Kind: ident.KindEmitter, Name: model.QueryOutput}, {Kind: ident.KindView, Name: r.sql.View.Name},
	} {
		if _, exists := d.Definitions.Get(key); !exists {
			continue
		}
		if errs := r.execute(ctx, fmt.Sprintf("DROP %s %s", key.Kind, key.Name)); len(errs) > 0 {
			return r.refuse(script.Unlocated(errs))
		}
	}
	return nil
}

// remove records that every acknowledged row has been printed.
func (m unprintedMarker) remove() error {
	if !m.handled {
		return nil
	}
	if err := os.Remove(m.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
