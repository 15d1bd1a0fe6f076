// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"debug/buildinfo"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/nervix-go/nervix/connectors/file/fileconn"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// fileProgram is the main package of the FILE connector that comes with Nervix.
const fileProgram = "github.com/nervix-go/nervix/connectors/file"

// withBuiltInFile gives the connectors of a folder with FILE served in this process (ADR 0010). A program that somebody installed there in
// place of ours keeps its place.
func withBuiltInFile(installed map[string]supervise.Installed, folder string, log *slog.Logger) map[string]supervise.Installed {
	if foreignProgram(filepath.Join(folder, fileconn.Kind)) {
		return installed
	}
	signal.Ignore(syscall.SIGXFSZ) // a file size limit is an error of the write, as in the connector's own process
	file := fileconn.Connector()
	launcher, all := inproc.New(log, file)
	maps.Copy(all, installed)
	all[fileconn.Kind] = supervise.Installed{Descriptor: file.Descriptor, Launcher: launcher}
	return all
}

// foreignProgram says whether something else than a build of fileProgram is at the path. A folder, as in a source tree, is no program.
func foreignProgram(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return err != nil && !errors.Is(err, fs.ErrNotExist)
	}
	build, err := buildinfo.ReadFile(path)
	return err != nil || build.Path != fileProgram
}
