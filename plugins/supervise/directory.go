// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/nervix-go/nervix/plugins/fileroot"
)

// directory keeps the installed connectors up to date with Options.Directory. It is safe for concurrent use.
//
// A connector that came from the directory follows its descriptor file, and a new file adds a kind. One
// whose files are missing or damaged keeps its last descriptor, so that its next start says what is wrong.
// Connectors that came from elsewhere are never replaced, and files that sinks can write are ignored.
type directory struct {
	options *Options

	mu      sync.Mutex
	kinds   map[string]Installed // replaced as a whole, never modified
	listing string               // of the last read; empty before it
}

// installed returns the connectors by kind, after reading the descriptors again if a file has changed. The
// caller must not modify the result.
func (d *directory) installed() map[string]Installed { return d.read(false) }

// reread returns a kind after reading the descriptors again, even if no change is visible.
func (d *directory) reread(kind string) Installed { return d.read(true)[kind] }

func (d *directory) read(force bool) map[string]Installed {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.options.Directory == "" {
		return d.kinds
	}
	listing := listFiles(d.options.Directory)
	if listing == d.listing && !force {
		return d.kinds
	}

	found, problems := Discover(d.options.Directory)
	if d.listing != "" && listing != d.listing { // the caller of New has reported the first problems
		for _, problem := range problems {
			d.options.Log.Warn("a connector cannot be used", "folder", d.options.Directory, "error", problem)
		}
	}
	kinds := make(map[string]Installed)
	maps.Copy(kinds, d.kinds)
	for kind, c := range found {
		known, exists := kinds[kind]
		switch {
		case exists && known.DescriptorPath == "":
			continue
		case d.writable(c.DescriptorPath):
			d.options.Log.Warn("restart the node to use a connector in a directory that sinks can write", "connector", kind)
			continue
		case exists:
			known.Descriptor, known.Path, known.DescriptorPath = c.Descriptor, c.Path, c.DescriptorPath
			kinds[kind] = known
		default:
			kinds[kind] = d.options.Equip(c)
		}
		if c.Descriptor.SHA256 != d.kinds[kind].Descriptor.SHA256 {
			d.options.Log.Info("connector installed", "connector", kind, "version", c.Descriptor.Version)
		}
	}
	d.kinds, d.listing = kinds, listing
	return kinds
}

// writable reports whether a sink could have written a descriptor, which the node then must not trust.
func (d *directory) writable(path string) bool {
	return d.options.FileRoot != "" && fileroot.Check(path, d.options.FileRoot, d.options.Private) == nil
}

// listFiles returns a text that changes with any file of a directory. It is never empty.
func listFiles(dir string) string {
	var listing strings.Builder
	listing.WriteString(dir)
	entries, _ := os.ReadDir(dir) // Discover reports the error
	for _, e := range entries {
		if info, err := os.Stat(filepath.Join(dir, e.Name())); err == nil {
			fmt.Fprintln(&listing, e.Name(), info.Size(), info.Mode(), info.ModTime().UnixNano())
		}
	}
	return listing.String()
}
