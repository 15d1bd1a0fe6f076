// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	magic = "PAR1"
	// headBytes at the start of a file are part of its version.
	headBytes = 64 << 10
)

// directory is the store of a FILE client.
type directory struct {
	root  *fileroot.Root
	lease *sdk.Lease
	path  string

	glob   fileroot.Glob
	known  map[string]inspected // the last listing
	absent bool                 // whether summarize has reported that no file matches
	// delta belongs to the last listing. Only the goroutine of the source uses reportedDelta.
	delta, reportedDelta deltaLog

	// A sink's files are named prefix plus a suffix. Until they are complete, their names begin with temporary.
	folder, prefix, temporary string

	mu      sync.Mutex
	visited map[string]bool // see firstVisit
}

// inspected is a file and the attributes at which its version was computed.
type inspected struct {
	object
	stamp stamp
}

type stamp struct {
	inode   uint64
	size    int64
	changed syscall.Timespec
}

func stampOf(info fs.FileInfo) stamp {
	stat := info.Sys().(*syscall.Stat_t)
	return stamp{stat.Ino, stat.Size, stat.Ctim}
}

func openDirectory(_ context.Context, client, options map[string]string, env sdk.Environment, writer string) (store, error) {
	root, err := fileroot.Open(client[descriptor.Root], env.FileRoot, env.Private)
	if err != nil {
		return nil, sdk.Definitive(err)
	}
	d := &directory{root: root, lease: env.Lease, path: path.Clean(options[descriptor.Path])}
	if writer == "" {
		d.glob, err = fileroot.ParseGlob(d.path)
	} else {
		d.prepareWriting(writer)
	}
	if options[descriptor.PartitionBy] != "" {
		err = root.CheckPartitionDirectory(d.path)
	}
	if err != nil {
		return nil, sdk.Definitive(errors.Join(err, root.Close()))
	}
	return d, nil
}

// prepareWriting derives the names of a sink's files, and removes what it left unfinished in a crash.
func (d *directory) prepareWriting(writer string) {
	d.folder = d.path
	if stem, ok := strings.CutSuffix(path.Base(d.path), extension); ok {
		d.folder, d.prefix = path.Dir(d.path), stem+"-"
	}
	d.temporary = fmt.Sprintf(".nervix-%016x-", xxh3.HashString(writer+"\x00"+d.path))
	d.removeUnfinished()
}

func (d *directory) removeUnfinished() {
	names, _ := d.root.Names(d.folder) // put reports an unusable directory
	for _, name := range names {
		if strings.HasPrefix(name, d.temporary) {
			_ = d.root.Remove(path.Join(d.folder, name))
		}
	}
}

func (d *directory) close() error { return d.root.Close() }

func (d *directory) locate(name string) string { return d.root.Path(name) }

func (d *directory) interval() time.Duration {
	return 100*time.Millisecond + time.Duration(len(d.known))*200*time.Microsecond
}

// summarize returns a notice that lists a followed path as unread while no file matches it. It also
// reports a deltaLog.
func (d *directory) summarize(count int, follow bool) func(*sdk.Batch) {
	absent := follow && count == 0
	changed := absent != d.absent
	d.absent = absent
	delta := d.delta
	return func(b *sdk.Batch) {
		delta.report(b, &d.reportedDelta)
		if changed && absent {
			b.UnreadHarmless(d.path, "no file matches: the file or its directory is missing")
		} else if changed {
			b.Unread(d.path, "")
		}
	}
}

// matches returns the attributes of the matching files, and the directories and files that
// cannot be examined.
func (d *directory) matches() (files map[string]fs.FileInfo, unlisted []object) {
	files = map[string]fs.FileInfo{}
	d.glob.Walk(d.root.Path("."), func(dir string, _ fileroot.Glob) []fs.DirEntry {
		entries, err := d.root.Entries(dir)
		if err != nil && !isAbsent(err) {
			unlisted = append(unlisted, object{name: dir, problem: err.Error()})
		}
		return entries
	}, func(name string) bool {
		info, err := os.Stat(d.root.Path(name))
		switch {
		case isAuxiliary(name, d.path), isAbsent(err):
		case err != nil:
			unlisted = append(unlisted, object{name: name, problem: err.Error()})
		case info.Mode().IsRegular():
			files[name] = info
		}
		return len(files) <= maxFiles
	})
	return files, unlisted
}

// isAbsent reports whether err means that a name has nothing that a source may read, as opposed to a
// failure to find that out.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, fileroot.ErrPrivate)
}

// isAuxiliary is bucket.IsAuxiliary, and also true for any other name that begins with _ or a dot and
// does not end in .parquet.
func isAuxiliary(name, selection string) bool {
	base := path.Base(name)
	return bucket.IsAuxiliary(name, selection) || (base[0] == '_' || base[0] == '.') && !strings.HasSuffix(base, extension)
}

func (d *directory) requireMatch() error {
	if files, unlisted := d.matches(); len(files)+len(unlisted) > 0 {
		return nil
	}
	full := d.root.Path(d.path)
	if _, err := d.root.Entries(d.path); err == nil {
		return sdk.Definitive(fmt.Errorf("%s is a directory; read its files with '%s/**/*%s'", full, d.path, extension))
	}
	return sdk.Definitive(fmt.Errorf("%s: no such file; check the path (with FOLLOW, views and ingestors wait for it)", full))
}

func (d *directory) list(ctx context.Context, _ func(object) bool) ([]object, error) {
	files, objects := d.matches()
	known := make(map[string]inspected, len(files))
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		f := d.known[name]
		if now := stampOf(files[name]); f.stamp != now || f.problem != "" {
			f = inspected{object{name: name, modified: files[name].ModTime().UnixNano()}, now}
			file, err := d.root.OpenFile(name, os.O_RDONLY, 0)
			if errors.Is(err, fileroot.ErrPrivate) || errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err == nil {
				f.version, f.size, err = versionOf(file)
				_ = file.Close() // it was only read
			}
			if err != nil {
				f.problem = err.Error()
			}
		}
		known[name], objects = f, append(objects, f.object)
	}
	d.known = known
	d.delta = d.findDeltaLog(objects)
	return objects, nil
}

// versionOf hashes the start and the footer of a file. Unlike its inode and times, they are the same
// in a copy on another node.
func versionOf(file *os.File) (version string, size int64, err error) {
	info, err := file.Stat()
	if err != nil {
		return "", 0, err
	}
	var head [len(magic)]byte
	var tail [8]byte
	size = info.Size()
	_, _ = file.ReadAt(head[:], 0) // a failure leaves no magic number
	_, _ = file.ReadAt(tail[:], size-8)
	footer := int64(binary.LittleEndian.Uint32(tail[:])) + 8
	switch {
	case string(tail[4:]) == "PARE":
		return "", 0, errEncrypted
	case size >= 4 && string(head[:]) != magic:
		return "", 0, errors.New("not a Parquet file: it does not begin with " + magic)
	case !bytes.HasSuffix(tail[:], []byte(magic)) || footer > size:
		return "", 0, errors.New("the Parquet footer is missing: the file is truncated or still being written")
	}
	h := xxh3.New()
	_, err = io.Copy(h, io.MultiReader(io.NewSectionReader(file, 0, headBytes), io.NewSectionReader(file, size-footer, footer)))
	return fmt.Sprintf("%d-%016x", size, h.Sum64()), size, err
}

// readAhead is 0 because the kernel reads ahead, and a buffer would only add a copy.
func (d *directory) readAhead() int64 { return 0 }

func (d *directory) open(_ context.Context, o object) (content, error) {
	file, err := d.root.OpenFile(o.name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if version, _, _ := versionOf(file); err == nil && version != o.version {
		err = errChanged
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return unchanged{file, info.ModTime()}, nil
}

// unchanged is a file whose reads fail once it has been overwritten in place.
type unchanged struct {
	*os.File
	modified time.Time
}

// ReadAt implements io.ReaderAt.
func (f unchanged) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	info, statErr := f.Stat()
	if statErr != nil {
		return 0, statErr
	}
	if !info.ModTime().Equal(f.modified) {
		return 0, errChanged
	}
	return n, err
}

func (d *directory) put(_ context.Context, suffix string, data []byte) error {
	partition, name := path.Split(suffix)
	if partition == "" {
		return d.write(suffix, data)
	}
	below := directory{root: d.root, lease: d.lease, folder: path.Join(d.path, partition), temporary: d.temporary}
	if d.firstVisit(partition) {
		below.removeUnfinished()
	}
	return below.write(name, data)
}

// firstVisit reports whether a partition may still have unfinished files of a crash. Listing it for
// every commit would take longer with each file.
func (d *directory) firstVisit(partition string) bool {
	const maxVisited = 16_384
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.visited[partition] {
		return false
	}
	if d.visited == nil || len(d.visited) == maxVisited {
		d.visited = map[string]bool{}
	}
	d.visited[partition] = true
	return true
}

func (d *directory) write(suffix string, data []byte) (err error) {
	temporary := d.temporary + suffix + ".tmp"
	file, err := d.root.OpenFile(path.Join(d.folder, temporary), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = d.root.Remove(path.Join(d.folder, temporary))
		}
	}()
	_, err = file.Write(data)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	folder, err := d.root.OpenFile(d.folder, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer folder.Close()
	if err := d.lease.Check(); err != nil {
		return err
	}
	if err := syscall.Renameat(int(folder.Fd()), temporary, int(folder.Fd()), d.prefix+suffix); err != nil {
		return fmt.Errorf("rename %s: %w", d.root.Path(path.Join(d.folder, temporary)), err)
	}
	return folder.Sync()
}
