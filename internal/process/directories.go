// SPDX-License-Identifier: Apache-2.0

package process

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/storage/datadir"
)

// CheckOwner returns an error if the node in the data directory belongs to another user than uid.
// New files are private to their creator, so the owner could not start the node afterwards.
func CheckOwner(data string, uid int) error {
	info, err := os.Stat(filepath.Join(data, "raft")) // the directory itself may be a mount point
	if err != nil {
		return nil // opening the directory reports this
	}
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	if owner == uid {
		return nil
	}
	name := "#" + strconv.Itoa(owner)
	if u, err := user.LookupId(strconv.Itoa(owner)); err == nil {
		name = u.Username
	}
	command := append([]string{"sudo", "-u", name}, os.Args...)
	for i, word := range command {
		if strings.ContainsAny(word, " \t\n#$&*?;|<>()[]{}~!`\"'\\") {
			command[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return fmt.Errorf("data directory %s belongs to user %s, who could not read the files that this command writes; run: %s",
		data, name, strings.Join(command, " "))
}

// WarnOwner only logs the result of CheckOwner, because a node may be meant to change its user.
func WarnOwner(data string, log *slog.Logger) {
	if err := CheckOwner(data, os.Geteuid()); err != nil {
		log.Warn("running as another user than before", "detail", err)
	}
}

// CheckDataWritable returns an error if a new node could not create its data directory. A node with
// seeds would otherwise find out only after it has made the cluster drop its former member.
func CheckDataWritable(data string) error {
	if datadir.HasNode(data) {
		return nil
	}
	for path := data; ; path = filepath.Dir(path) {
		err := unix.Access(path, unix.W_OK)
		if errors.Is(err, os.ErrPermission) || errors.Is(err, unix.EROFS) || errors.Is(err, unix.ENOTDIR) {
			return fmt.Errorf("--data %s: user %d cannot write to %s: %w", data, os.Getuid(), path, err)
		}
		if !errors.Is(err, os.ErrNotExist) || path == filepath.Dir(path) {
			return nil // opening the directory reports any other error
		}
	}
}

// ResolveFileRoot makes the directory absolute; it must exist.
func ResolveFileRoot(path string) (string, error) {
	path = cmp.Or(path, ".")
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return "", Usage("--file-root: " + err.Error())
	}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return "", Usage("--file-root " + path + " is not a directory")
	}
	return path, nil
}
