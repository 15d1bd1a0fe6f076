// SPDX-License-Identifier: Apache-2.0

package state

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// load reads the manifests, and erases what unfinished and deleted points have left. d must be loaded, and
// must not have removed any file or begun any work. A damaged point is no error.
func (c *pointCatalog) load(d *keyedDB) error {
	if err := c.loadFiles(d); err != nil {
		return err
	}
	// Only Open waits for file descriptors. From now on, a statement may be waiting for the point.
	c.files.fs = c.files.fs.(retryingFS).FS
	c.loaded.Store(true)
	return nil
}

func (c *pointCatalog) loadFiles(d *keyedDB) error {
	f := &c.files
	names, err := f.fs.List(f.dir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return unusable(f.dir(), err)
	}
	// The last process may have removed a manifest without an fsync. That must be durable before its
	// extents are erased.
	f.warn(syncDir(f.fs, f.dir()))
	for _, name := range names {
		if serial, ok := parseNumberedName(pointFilePrefix, name); ok {
			if err := c.loadPoint(serial); err != nil {
				return unusable(f.dir(), err)
			}
		}
	}

	// All references are known now, so the rest of the directory can go.
	live := d.liveFiles()
	if err := c.holdUnlisted(live, d.dir, f.dir()); err != nil {
		return unusable(f.dir(), err)
	}
	for _, name := range names {
		id, isCopy := parseFileID(name)
		f.mu.lastCopy = max(f.mu.lastCopy, id.number)
		if isCopy && !f.isHeld(id) || strings.HasSuffix(name, unfinishedSuffix) {
			f.warn(f.remove(f.fs.PathJoin(f.dir(), name)))
		}
	}

	// The held files of the keyed database have counted as live so far.
	for _, file := range slices.Collect(maps.Values(f.mu.files)) {
		c.checkLength(file)
		// New files must not take the number, even if the file is missing.
		switch file.id.kind {
		case kindSegment:
			d.lastFile.Store(max(d.lastFile.Load(), file.id.number))
		case kindDeltas:
			d.mu.lastDeltaFile = max(d.mu.lastDeltaFile, file.id.number)
		case kindCopy:
			f.mu.lastCopy = max(f.mu.lastCopy, file.id.number)
		}
		if !live[file.id] {
			f.retire(file.id)
		}
	}
	return nil
}

// loadPoint adds a point to the catalog. It fails only if the manifest may be intact, but cannot be read.
func (c *pointCatalog) loadPoint(serial uint64) error {
	p := &storedPoint{id: PointID{Serial: serial}, refs: 1}
	c.mu.points[serial] = p
	m, size, err := c.readManifest(serial)
	p.manifestBytes = size
	if err != nil {
		err = c.manifestFailed(p, err)
		if p.damage != nil {
			return nil
		}
		return err
	}
	p.id, p.eviction = m.id, m.eviction
	for _, e := range m.extents() {
		p.extents = append(p.extents, c.files.hold(e))
	}
	return nil
}

// holdUnlisted assigns the unused files in some directories to the points with damaged manifests. Such a file
// may belong to one of those points, so it is erased only with them.
func (c *pointCatalog) holdUnlisted(live map[fileID]bool, dirs ...string) error {
	f := &c.files
	damaged := slices.DeleteFunc(c.storedLocked(), func(p *storedPoint) bool { return p.damage == nil })
	if len(damaged) == 0 {
		return nil
	}
	for _, dir := range dirs {
		names, err := f.fs.List(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, name := range names {
			id, ok := parseFileID(name)
			if !ok || live[id] || f.isHeld(id) {
				continue
			}
			info, err := f.fs.Stat(f.fs.PathJoin(dir, name))
			if err != nil {
				return err
			}
			for _, p := range damaged {
				held := f.hold(extent{file: id, size: info.Size()})
				held.damage = p.damage // its content is unknown, so it must not be verified
				p.extents = append(p.extents, held)
			}
		}
	}
	return nil
}

// checkLength marks the extents as damaged that a missing or truncated file has lost.
func (c *pointCatalog) checkLength(file *heldFile) {
	var length int64
	info, cause := c.files.fs.Stat(c.files.path(file.id))
	if cause == nil {
		length, cause = info.Size(), io.ErrUnexpectedEOF
	}
	for e := range file.extents {
		if e.offset+e.size > length {
			_ = c.files.readFailed(e, cause) // the points report it
		}
	}
}

// readManifest returns a point's manifest and the size of its file.
func (c *pointCatalog) readManifest(serial uint64) (_ *pointManifest, size int64, _ error) {
	file, err := c.files.fs.Open(c.manifestPath(serial))
	if err != nil {
		return nil, 0, err
	}
	defer file.Close()
	return readManifestFile(file, serial)
}

func readManifestFile(file vfs.File, serial uint64) (_ *pointManifest, size int64, _ error) {
	info, err := file.Stat()
	if err != nil {
		return nil, 0, err
	}
	size = info.Size()
	content := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(file, 0, size), content); err != nil {
		return nil, size, err
	}
	m, err := decodePointManifest(content)
	if err == nil && m.id.Serial != serial {
		return nil, size, errors.New("it belongs to another point")
	}
	return m, size, err
}

// manifestFailed describes a failed read of a manifest. If that is damaged, the point fails from now on.
func (c *pointCatalog) manifestFailed(p *storedPoint, cause error) error {
	err, isDamage := pointReadError(c.manifestPath(p.id.Serial), cause)
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.deleted {
		return ErrNoPoint
	}
	if isDamage && p.damage == nil {
		p.damage = err
		c.files.logDamage(err)
	}
	return err
}
