// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// checkOwner returns an error if the node in the data directory belongs to another user than uid.
// New files are private to their creator, so the owner could not start the node afterwards.
func checkOwner(data string, uid int) error {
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

// warnOwner only logs the result of checkOwner, because a node may be meant to change its user.
func warnOwner(data string, log *slog.Logger) {
	if err := checkOwner(data, os.Geteuid()); err != nil {
		log.Warn("running as another user than before", "detail", err)
	}
}
