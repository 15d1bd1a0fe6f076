// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package fileroot

import "golang.org/x/sys/unix"

// folderFlags open a folder to pass through it.
const folderFlags = unix.O_RDONLY | unix.O_DIRECTORY
