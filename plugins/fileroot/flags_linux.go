// SPDX-License-Identifier: Apache-2.0

package fileroot

import "golang.org/x/sys/unix"

// folderFlags open a folder to pass through it, which needs no right to list it.
const folderFlags = unix.O_PATH | unix.O_DIRECTORY
