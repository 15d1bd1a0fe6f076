// SPDX-License-Identifier: Apache-2.0

// Package builtin holds the connectors that come inside nervixd, which starts itself as their process (ADR 0010).
package builtin

import (
	"cmp"
	"debug/buildinfo"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/nervix-go/nervix/connectors/file/fileconn"
	"github.com/nervix-go/nervix/connectors/pipe"
	"github.com/nervix-go/nervix/connectors/pipe/pipeconn"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// verb is the first argument of a nervixd that is a connector; the kind follows.
const verb = "connector"

var connectors = map[string]func() sdk.Connector{fileconn.Kind: fileconn.Connector, pipe.Kind: pipeConnector}

// Serve does not return in a process that was started as a connector. main calls it first.
func Serve() {
	if len(os.Args) < 3 || os.Args[1] != verb || connectors[os.Args[2]] == nil {
		return
	}
	_ = os.WriteFile("/proc/self/comm", []byte("nervix-"+os.Args[2]), 0) // else top calls it `exe`
	signal.Ignore(syscall.SIGXFSZ)                                       // a file size limit shall be an error of the write
	connector := connectors[os.Args[2]]()
	os.Args = slices.Delete(os.Args, 1, 3) // leaves --descriptor
	sdk.Serve(connector)
}

// Set says how a node runs the built-in connectors.
type Set struct {
	// Processes says that main calls Serve, so that this program can be started as a connector.
	Processes bool
	// FileInside serves FILE in this process, also in place of a build of it in the directory.
	FileInside bool
	// PipeInside does the same for standard input and output. It has no effect with AllowExec.
	PipeInside bool
	// AllowExec lets clients of pipe name a command.
	AllowExec bool
	// Streams, unless nil, lends standard input and output to pipe. It is set once a client wants them.
	Streams *atomic.Bool
	// Stdout, unless nil, is lent in place of standard output.
	Stdout *os.File
}

// Beside adds the built-in connectors to those installed in a directory. An installed program takes
// precedence even if it is unusable, because the built-in one would read its files differently.
func (s *Set) Beside(installed map[string]supervise.Installed, folder string, log *slog.Logger) map[string]supervise.Installed {
	all := map[string]supervise.Installed{}
	for kind, connector := range connectors {
		if s.Processes && !replaced(folder, kind) {
			all[kind] = supervise.Installed{Descriptor: connector().Descriptor, Path: supervise.Self, Prepare: func(c *exec.Cmd) {
				c.Args = []string{os.Args[0], verb, kind}
			}}
		}
	}
	if path, err := DriversPath(); err == nil {
		maps.Copy(all, networkConnectors(path))
	}
	maps.Copy(all, installed)
	if c, ok := all[pipe.Kind]; ok {
		all[pipe.Kind] = s.Equip(c)
	}
	if s.PipeInside && !s.AllowExec && !replaced(folder, pipe.Kind) {
		streams := pipeconn.Connector(pipeconn.Streams{In: os.Stdin, Out: cmp.Or(s.Stdout, os.Stdout)})
		launcher, _ := inproc.New(log, streams)
		all[pipe.Kind] = supervise.Installed{Descriptor: streams.Descriptor, Launcher: launcher, Admit: s.admit}
	}
	if s.FileInside && !replaced(folder, fileconn.Kind) {
		signal.Ignore(syscall.SIGXFSZ)
		file := fileconn.Connector()
		launcher, _ := inproc.New(log, file)
		all[fileconn.Kind] = supervise.Installed{Descriptor: file.Descriptor, Launcher: launcher}
	}
	return all
}

// replaced reports whether the directory has a program for kind that is not a build of the Nervix
// connector. A subdirectory, as in a source tree, does not count as a program.
func replaced(folder, kind string) bool {
	return slices.ContainsFunc([]string{kind, descriptor.Prefix + kind}, func(name string) bool {
		file := filepath.Join(folder, name)
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
			return errors.Is(err, fs.ErrPermission)
		}
		build, err := buildinfo.ReadFile(file)
		return err != nil || build.Path != "github.com/nervix-go/nervix/connectors/"+kind
	})
}
