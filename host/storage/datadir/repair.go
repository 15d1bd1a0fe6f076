// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"io/fs"
	"os"
)

// A Flag is an empty file that records a step of the repair of the state store.
type Flag string

const (
	// StateSuspect means that damage was found, so the whole store must be verified before its next use.
	StateSuspect Flag = "state-suspect"
	// StateDiscarded means that the store is being replaced by an empty one, and may be partly deleted.
	StateDiscarded Flag = "state-discarded"
)

// HasFlag reports whether a flag is set.
func (d *Dir) HasFlag(f Flag) bool {
	_, err := os.Stat(d.join(string(f)))
	return err == nil
}

// SetFlag durably sets a flag.
func (d *Dir) SetFlag(f Flag) error { return replace(d.join(string(f)), nil, publicFile) }

// ClearFlag durably clears a flag, if it is set.
func (d *Dir) ClearFlag(f Flag) error {
	err := os.Remove(d.join(string(f)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncFolder(d.path))
}

// Erase durably removes the contents of a subdirectory. The directory itself stays, because it may be a
// mount point or a link.
func (d *Dir) Erase(name string) error {
	entries, err := os.ReadDir(d.join(name))
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(d.join(name, entry.Name())))
	}
	return errors.Join(err, syncFolder(d.join(name)))
}
