// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package state

import "github.com/cockroachdb/pebble/v2/vfs"

// onTmpfs reports whether a file is known to be on tmpfs.
func onTmpfs(vfs.File) bool { return false }
