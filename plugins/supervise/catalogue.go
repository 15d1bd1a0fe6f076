// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Installed is one connector of the connectors directory.
type Installed struct {
	Descriptor descriptor.Descriptor
	// Path is the absolute path of the binary; empty for connectors without a process.
	Path string
	// DescriptorPath is the file that Descriptor was read from, if any.
	DescriptorPath string
	// Launcher, unless nil, starts this connector in place of Options.Launcher.
	Launcher Launcher
	// Prepare, unless nil, completes the command before each start. Files that it adds stay open.
	Prepare func(*exec.Cmd)
	// Admit, unless nil, says why this node does not serve a client with such a CONFIG.
	Admit func(client map[string]string) error
	// Unlisted keeps a connector that admits nobody out of the status.
	Unlisted bool
	// Shared makes all domains use one process, which runs until the host is closed. A connector without a
	// Path is always shared.
	Shared bool
	// Domain is set by the host when it calls a Launcher. It is empty for a process of several domains.
	Domain ident.Domain
}

func (c Installed) shared() bool { return c.Shared || c.Path == "" }

// labeled adds the attributes that identify a process to a logger.
func labeled(log *slog.Logger, kind string, domain ident.Domain) *slog.Logger {
	if domain == "" {
		return log.With("connector", kind)
	}
	return log.With("connector", kind, "domain", string(domain))
}

// Self is the Path of a connector inside this program. It leads to what runs, also after an upgrade has replaced the file.
const Self = "/proc/self/exe"

// Discover reads a connectors directory: <kind> and <kind>.json, each with or without descriptor.Prefix.
// A damaged descriptor, a missing binary or a kind that does not match
// its file name is a problem of that connector only; the others are returned beside the problems. A missing directory holds nothing.
func Discover(dir string) (map[string]Installed, []error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, []error{err}
	}
	entries, err := os.ReadDir(abs)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, []error{err}
	}
	found := make(map[string]Installed)
	var problems []error
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), ".json")
		if !ok || e.IsDir() {
			continue
		}
		kind := strings.TrimPrefix(name, descriptor.Prefix)
		c, err := load(filepath.Join(abs, e.Name()), binaryOf(abs, name, kind), kind)
		if first, twice := found[kind]; twice && err == nil {
			err = fmt.Errorf("%s is ignored in favor of %s; remove one of them", e.Name(), first.DescriptorPath)
		}
		if err != nil {
			problems = append(problems, fault.New(fault.PluginDescriptor, "supervise.Discover", ident.Ref{}, "connector "+kind, err))
			continue
		}
		found[kind] = c
	}
	return found, problems
}

// binaryOf finds the binary of a descriptor, by the same name if there is one.
func binaryOf(dir, name, kind string) string {
	for _, one := range []string{name, descriptor.Prefix + kind, kind} {
		if info, err := os.Stat(filepath.Join(dir, one)); err == nil && !info.IsDir() {
			return filepath.Join(dir, one)
		}
	}
	return filepath.Join(dir, name)
}

func load(file, binary, kind string) (Installed, error) {
	f, err := openRegular(file)
	if err != nil {
		return Installed{}, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, descriptor.MaxBytes+1))
	if err != nil {
		return Installed{}, err
	}
	d, err := descriptor.Parse(b)
	if err != nil {
		return Installed{}, err
	}
	if d.Kind != kind {
		return Installed{}, fmt.Errorf("%s describes the kind %q", filepath.Base(file), d.Kind)
	}
	info, err := os.Stat(binary)
	if err != nil {
		return Installed{}, fmt.Errorf("binary: %w", err)
	}
	if !info.Mode().IsRegular() || info.Mode()&0o111 == 0 {
		return Installed{}, fmt.Errorf("binary: %s is not executable", binary)
	}
	d.InheritFile()
	return Installed{Descriptor: d, Path: binary, DescriptorPath: file}, nil
}

// openRegular opens a file and refuses anything else: a pipe would make the node wait, a device might never end.
func openRegular(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// verify compares the binary with the hash of its descriptor. It runs before each start. Connectors
// that come with the node have no hash.
func (c Installed) verify() error {
	if c.Descriptor.SHA256 == "" {
		return nil
	}
	f, err := openRegular(c.Path)
	if err != nil {
		return fault.New(fault.PluginStart, "supervise.verify", ident.Ref{}, "connector "+c.Descriptor.Kind, err)
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return fault.New(fault.PluginStart, "supervise.verify", ident.Ref{}, "connector "+c.Descriptor.Kind, err)
	}
	if hex.EncodeToString(h.Sum(nil)) != c.Descriptor.SHA256 {
		return fault.New(fault.PluginChecksum, "supervise.verify", ident.Ref{},
			"the binary "+c.Path+" is not the one that its descriptor "+filepath.Base(c.DescriptorPath)+" names", nil)
	}
	return nil
}

// kindsOf lists kinds in order, for messages.
func kindsOf(m map[string]Installed) string {
	kinds := slices.Sorted(maps.Keys(m))
	if len(kinds) == 0 {
		return "none"
	}
	return strings.Join(kinds, ", ")
}

func protocolText(d descriptor.Descriptor) string {
	return fmt.Sprintf("connector %s speaks plugin protocol %d..%d, this host speaks %d", d.Kind, d.Protocol.Min, d.Protocol.Max, descriptor.Protocol)
}
