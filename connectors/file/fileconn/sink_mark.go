// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"
)

// outputAttribute holds the name under which an emitter writes a file. Without it the source of `stage.log` would take the output `stage-2.log`
// for a rotated file of its own, and feed itself.
const outputAttribute = "user.nervix.output"

// counted matches every name that rotation could have given.
var counted = regexp.MustCompile(`([0-9]Z?|\.old)(\.[^.]*)?$`)

// partitionOutput matches the files of PARTITION BY. They need no mark, which leaves room in the inode for the note
// of each write. Otherwise ext4 would allocate and free a block for it.
var partitionOutput = regexp.MustCompile(`^[^/]+=[^/]*/part-[0-9]+(-[0-9a-f]{16})?\.[a-z.]+$`)

func isPartitionOutput(path string) bool {
	return partitionOutput.MatchString(filepath.Base(filepath.Dir(path)) + "/" + filepath.Base(path))
}

// markOutput marks a file if its name could be mistaken, and the file system has extended attributes.
func markOutput(f *os.File) {
	if name := filepath.Base(f.Name()); !isPartitionOutput(f.Name()) && counted.MatchString(name) {
		_ = unix.Fsetxattr(int(f.Fd()), outputAttribute, []byte(name), 0)
	}
}

// isOutput reports whether a file has its name from an emitter. Once it is renamed it has not.
func isOutput(path string) bool {
	name := filepath.Base(path)
	mark := make([]byte, len(name))
	n, err := unix.Lgetxattr(path, outputAttribute, mark)
	return err == nil && string(mark[:n]) == name || isPartitionOutput(path)
}
