// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package state

import (
	"errors"
	"os"
)

func createUnnamed(string) (*os.File, error) { return nil, errors.ErrUnsupported }

func freeInodes(string) (free uint64, ok bool) { return 0, false }

func (*Ballast) allocateLocked(int64) error { return errors.ErrUnsupported }
