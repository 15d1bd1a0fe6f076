// SPDX-License-Identifier: Apache-2.0

package state

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/segment"
)

// IsDamage reports whether an error of Open, Verify or Err means that a file of the store is corrupt or
// missing. Unlike after a failed write, opening the store again does not help.
func IsDamage(err error) bool { return fault.Has(err, fault.DaemonDamaged) }

func corruptFile(path string, cause error) error {
	return fault.New(fault.DaemonDamaged, "state", ident.Ref{}, "file "+path+" is corrupt", cause)
}

// fileError adds the path to the result of reading a file. An unreadable sector counts as damage, but
// a lack of resources or permission does not.
func fileError(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case isIOError(err) && !errors.Is(err, syscall.EIO):
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return corruptFile(path, err)
}

// classify converts the corruption errors of segments and of Pebble to the form that IsDamage detects.
// It returns other errors unchanged.
func (h *hooks) classify(err error) error {
	block, inSegment := errors.AsType[*segment.BlockError](err)
	switch {
	case IsDamage(err):
		return err
	case inSegment:
		if file, ok := block.File.(*segmentFile); ok {
			return fileError(filepath.Join(h.dir, keyedDir, segmentFileName(file.number)), err)
		}
	case errors.Is(err, segment.ErrCorrupt), pebble.IsCorruptionError(err):
		return damaged(h.dir, "a file is corrupt", err)
	}
	return err
}
