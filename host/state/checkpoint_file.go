// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// filePrefix begins the names of the files that hold one large state each.
const filePrefix = "state-"

func fileName(file uint64) string { return fmt.Sprintf("%s%016x.blob", filePrefix, file) }

func (g *checkpointDB) path(file uint64) string { return g.fs.PathJoin(g.dir, fileName(file)) }

func checksum(state []byte) uint32 { return crc32.Checksum(state, crc32.MakeTable(crc32.Castagnoli)) }

// writeFile makes a large state durable in a file of its own, name included, and passes the request on to a round, which stores the pointer.
func (g *checkpointDB) writeFile(taken []*request) error {
	r := taken[0]
	if err := g.room(len(r.state)); err != nil {
		return err
	}
	if err := g.create(); err != nil {
		return err
	}
	folder, err := g.fs.OpenDir(g.dir)
	if err != nil {
		return unusable(g.dir, err)
	}
	r.entry.file, r.entry.checksum = g.lastFile.Add(1), checksum(r.state)
	f, err := g.fs.Create(g.path(r.entry.file), vfs.WriteCategoryUnspecified)
	if err == nil {
		err = errors.Join(writeInSteps(f, r.state), f.Close(), folder.Sync())
	}
	r.state, r.queue = nil, &g.rounds
	return errors.Join(err, folder.Close())
}

// writeInSteps synchronizes after every roundBytes: on a journalling file system the synchronization of a position waits for the one under way.
func writeInSteps(f vfs.File, state []byte) error {
	buffer := make([]byte, 256<<10) // a vfs.File may change what it is given, and the state is shared
	for step := range slices.Chunk(state, roundBytes) {
		for part := range slices.Chunk(step, len(buffer)) {
			if _, err := f.Write(buffer[:copy(buffer, part)]); err != nil {
				return err
			}
		}
		if err := f.SyncData(); err != nil {
			return err
		}
	}
	return nil
}

func (g *checkpointDB) readFile(e entry) ([]byte, error) {
	f, err := g.fs.Open(g.path(e.file))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	state := make([]byte, e.size)
	if _, err := io.ReadFull(f, state); err != nil {
		return nil, fmt.Errorf("file %s: %w", fileName(e.file), err)
	}
	if checksum(state) != e.checksum {
		return nil, fmt.Errorf("file %s does not have its checksum", fileName(e.file))
	}
	return state, nil
}

// removeOrphans removes the files that a crash left before their pointer was stored, or after it was replaced.
func (g *checkpointDB) removeOrphans() error {
	used := make(map[string]bool)
	err := g.scan(partFile, func(key, _ []byte) error {
		if len(key) != 10 {
			return errors.New("the key of a file is unreadable")
		}
		file := binary.BigEndian.Uint64(key[2:])
		used[fileName(file)] = true
		g.lastFile.Store(file)
		return nil
	})
	if err != nil {
		return err
	}
	names, err := g.fs.List(g.dir)
	for _, name := range names {
		if strings.HasPrefix(name, filePrefix) && !used[name] {
			err = errors.Join(err, g.fs.Remove(g.fs.PathJoin(g.dir, name)))
		}
	}
	return err
}
