// SPDX-License-Identifier: Apache-2.0

package repository

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"filippo.io/age"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/wire/backupfmt"
)

// concurrentUploads is the number of objects that are compressed and written at once.
const concurrentUploads = 4

// A Writer adds one backup. The caller sends Inventory and Salt to a node, passes the archive that it
// gets to Store, and then calls Publish. It must call Close in any case. A Writer is not safe for
// concurrent use.
type Writer struct {
	// Inventory lists the objects that the backup may reuse.
	Inventory backupfmt.Inventory
	// Salt identifies the recipients. It is empty without encryption.
	Salt string

	repository *Repository
	recipients []age.Recipient
	lease      *lease
	earlier    []Backup                    // that existed when the Writer began
	stored     map[backupfmt.ObjectID]bool // the inventory, and the objects that Store has begun to write
	manifest   *backupfmt.Manifest         // nil until Store has succeeded

	uploads sync.WaitGroup
	slots   chan struct{} // holds a token for each upload
	mu      struct {
		sync.Mutex
		err     error // of the first upload that failed
		files   map[backupfmt.ObjectID]string
		written int64 // bytes of files
	}
}

// Recipient is a public key to which backups are encrypted.
type Recipient struct {
	key  age.Recipient
	text string
}

// ParseRecipient parses an age recipient. ok is false for any other text.
func ParseRecipient(text string) (_ Recipient, ok bool) {
	//lint:ignore SA1019 Users have X25519 keys, which the replacement rejects.
	keys, err := age.ParseRecipients(strings.NewReader(text))
	if err != nil || len(keys) != 1 {
		return Recipient{}, false
	}
	return Recipient{keys[0], strings.TrimSpace(text)}, true
}

// NewWriter begins a backup, which is encrypted if there are recipients. It lists all objects, so that
// the backup relies on none that is missing or truncated.
func (r *Repository) NewWriter(ctx context.Context, recipients []Recipient) (*Writer, error) {
	w := &Writer{repository: r, slots: make(chan struct{}, concurrentUploads)}
	w.mu.files = map[backupfmt.ObjectID]string{}
	var texts []string
	for _, recipient := range recipients {
		w.recipients = append(w.recipients, recipient.key)
		texts = append(texts, recipient.text)
	}
	if len(texts) > 0 {
		slices.Sort(texts)
		w.Salt = backupfmt.Digest([]byte(strings.Join(texts, "\n")))
	}

	var err error
	w.earlier, err = r.Backups(ctx)
	if err != nil {
		return nil, err
	}
	w.lease, err = acquireLease(ctx, r.Storage)
	if err != nil {
		return nil, r.storageError(err)
	}
	// The lists are read first. If one has been removed already, so have its objects.
	lists, err := r.readDeletionLists(ctx)
	if err == nil {
		err = r.listObjects(ctx, func(o objectFile) {
			if o.complete && !lists.contain(o.Name) {
				w.Inventory.Add(o.id)
			}
		})
	}
	if err != nil {
		w.Close(ctx)
		return nil, r.storageError(err)
	}
	w.stored = w.Inventory.Set()
	return w, nil
}

// Close releases the lease. If the backup was not published, the next one reuses its objects.
func (w *Writer) Close(ctx context.Context) { w.lease.release(ctx) }

// Store reads the archive of an incremental backup to its end, and writes the objects that are new.
func (w *Writer) Store(ctx context.Context, archive io.Reader) error {
	r, err := backupfmt.NewReader(archive)
	if err != nil {
		return err
	}
	err = r.ReadSections(func(s *backupfmt.Section, content *backupfmt.SectionReader) error {
		return w.storeSection(ctx, s, content)
	})
	w.uploads.Wait()
	if err == nil {
		err = w.mu.err
	}
	if err == nil {
		w.manifest = r.Manifest
	}
	return err
}

// storeSection begins to write the new objects of a section.
//
// Another Writer may reuse an object as soon as it is written. So the objects stay if the archive ends early,
// and are deleted only if the section has the wrong content.
func (w *Writer) storeSection(ctx context.Context, s *backupfmt.Section, content *backupfmt.SectionReader) error {
	var added []backupfmt.ObjectID
	for id, size := range s.Objects() {
		object := make([]byte, idBytes+size)
		copy(object, id[:])
		if _, err := io.ReadFull(content, object[idBytes:]); err != nil {
			return err
		}
		if w.stored[id] {
			continue
		}
		w.stored[id] = true
		added = append(added, id)
		if err := w.upload(ctx, id, object); err != nil {
			return err
		}
	}

	err := content.Check()
	if err != nil {
		w.uploads.Wait()
		for _, id := range added {
			_ = w.repository.Storage.Delete(ctx, objectsDir, w.mu.files[id]) // or verify names it
		}
	}
	return err
}

// upload begins to write an object. It returns the error of an earlier upload, if any.
func (w *Writer) upload(ctx context.Context, id backupfmt.ObjectID, object []byte) error {
	w.slots <- struct{}{}
	w.uploads.Go(func() {
		defer func() { <-w.slots }()
		file, err := seal(object, w.recipients)
		name := newObjectName(id, len(file))
		if err == nil {
			err = w.repository.Storage.Write(ctx, objectsDir, name, file)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.mu.files[id] = name
		w.mu.written += int64(len(file))
		if w.mu.err == nil {
			w.mu.err = w.repository.storageError(err)
		}
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.err
}

// Published describes a backup that a Writer has added.
type Published struct {
	Backup
	// BLAKE3 is the digest of the index.
	BLAKE3 string
	// Bytes is the size of the new files, including the index.
	Bytes int64
	// NewObjects were written, and ReusedObjects were there already.
	NewObjects, ReusedObjects int
	Warnings                  []string
}

// Publish writes the index once Store has succeeded. When it returns nil, the backup is durable.
func (w *Writer) Publish(ctx context.Context) (Published, error) {
	r := w.repository
	x, p, err := w.newIndex()
	if err != nil {
		return Published{}, err
	}
	file, digest := x.encode()
	p.BLAKE3 = digest
	p.Bytes = w.mu.written + int64(len(file))
	p.Warnings = append(encryptionWarnings(w.earlier, p.Backup), w.clockWarnings(p.Backup)...)

	if err := r.Storage.Sync(objectsDir); err != nil {
		return Published{}, r.storageError(err)
	}
	if err := w.lease.check(ctx); err != nil {
		return Published{}, r.storageError(err)
	}
	err = r.Storage.Write(ctx, backupsDir, p.Name, file)
	if err == nil {
		err = r.Storage.Sync(backupsDir)
	}
	// This process may have been paused since the first check. If the lease is still there, every Prune
	// that does not see it sees the index.
	if err == nil {
		err = w.lease.check(ctx)
	}
	if err != nil {
		ctx, cancel := osclock.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = r.Storage.Delete(ctx, backupsDir, p.Name)
		return Published{}, r.storageError(err)
	}
	return p, nil
}

// newIndex returns the index of the stored archive. It fails if the repository lacks an object.
func (w *Writer) newIndex() (*index, Published, error) {
	m := w.manifest
	name := time.Unix(0, m.CapturedNS).UTC().Format(timeLayout) + "-" + m.Origin + "-" + randomName()
	if len(w.recipients) > 0 {
		name += encryptedSuffix
	}
	backup, ok := ParseBackup(name)
	if !ok {
		return nil, Published{}, backupfmt.Damaged("MANIFEST", "it is not that of an incremental backup")
	}
	x := &index{Format: indexFormat, Name: name}
	used := map[backupfmt.ObjectID]bool{}
	for i := range m.Sections {
		s := &m.Sections[i]
		s.Omitted = false
		for id := range s.Objects() {
			if !w.stored[id] {
				return nil, Published{}, backupfmt.Damaged(s.Path, "the node has omitted it, but it is not stored")
			}
			used[id] = true
			x.Objects = append(x.Objects, id[:]...)
		}
	}
	head := m.Head()
	x.ManifestBytes = len(head)
	var err error
	x.manifest, err = seal(head, w.recipients)
	p := Published{Backup: backup, NewObjects: len(w.mu.files), ReusedObjects: len(used) - len(w.mu.files)}
	return x, p, w.repository.storageError(err)
}

// encryptionWarnings points out a forgotten --encrypt-to, and the readable backups from before the first.
func encryptionWarnings(earlier []Backup, b Backup) []string {
	switch {
	case !slices.ContainsFunc(earlier, func(other Backup) bool { return other.encrypted != b.encrypted }):
		return nil
	case b.encrypted:
		return []string{"other backups in this place are not encrypted"}
	}
	return []string{"this backup is not encrypted, but others in this place are"}
}

// clockWarnings points out an earlier backup whose time is later than that of b. Only a wrong clock causes that.
func (w *Writer) clockWarnings(b Backup) []string {
	for _, other := range slices.Backward(w.earlier) {
		if other.inSeriesOf(b) && other.Time.After(b.Time) {
			return []string{"a restore would choose the older backup " + w.repository.Locate(other) +
				", because its time is later; correct the node's clock, or delete that file"}
		}
	}
	return nil
}
