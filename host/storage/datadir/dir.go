// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Names inside the directory.
const (
	identityName    = "identity"
	incarnationName = "incarnation"
	lockName        = "lock"
	tlsName         = "tls"
	adminName       = "admin.json"
	contextName     = "context.json"
)

// Dir is an open, locked data directory. Close releases the lock.
type Dir struct {
	replacedCA atomic.Pointer[x509.Certificate]

	path        string
	lock        *os.File
	identity    Identity
	incarnation ident.Incarnation
	created     bool
	temporary   bool
}

// Open locks the directory for this process, initializes it if it is missing or empty, and counts the
// start. now is the creation time in the identity of a new cluster. The faults, all with exit code 3,
// are daemon.locked (with the holder's process id), daemon.foreign, daemon.newer and daemon.damaged.
func Open(path string, now vtime.UTC) (*Dir, error) { return openDir(path, now, false) }

// OpenTemporary is Open for a directory that no process will open again, and so needs no fsyncs.
func OpenTemporary(path string, now vtime.UTC) (*Dir, error) { return openDir(path, now, true) }

// OpenAs is OpenTemporary for a simulated node, whose identity and incarnation are not stored.
func OpenAs(path string, identity Identity, incarnation ident.Incarnation) (*Dir, error) {
	d, err := take(path)
	if err != nil {
		return nil, err
	}
	d.temporary, d.identity, d.incarnation = true, identity, incarnation
	return d, nil
}

func openDir(path string, now vtime.UTC, temporary bool) (*Dir, error) {
	d, err := take(path)
	if err != nil {
		return nil, err
	}
	d.temporary = temporary
	if err = d.start(now); err == nil {
		err = os.RemoveAll(d.join(joiningName))
	}
	if err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// take makes and locks a directory that is not foreign.
func take(path string) (*Dir, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if err := Check(path); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(path, folderMode); err != nil {
		return nil, fmt.Errorf("creating the data directory (--data): %w", err)
	}
	lock, err := acquire(path)
	if err != nil {
		return nil, err
	}
	return &Dir{path: path, lock: lock}, nil
}

// Check returns daemon.foreign or daemon.damaged unless path is missing, empty, or belongs to a node
// or to an unfinished join. It writes nothing.
func Check(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.IsDir():
		return foreign(path, "it is not a directory")
	}
	if HasNode(path) || exists(filepath.Join(path, joiningName)) {
		return nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch e.Name() {
		case lockName, identityName + temporarySuffix, joiningName + temporarySuffix, "lost+found":
			// a first start was interrupted, or the directory is a mount point
		case SecretsName: // operators may provide it before the first start
		case incarnationName, tlsName, adminName:
			return damaged(path, fmt.Errorf("%s is missing beside %s", identityName, e.Name()))
		default:
			return foreign(path, "it holds "+e.Name()+" and no "+identityName)
		}
	}
	return nil
}

// start reads or makes the identity, and counts the start durably before it returns.
func (d *Dir) start(now vtime.UTC) error {
	content, err := readSealed(d.join(identityName))
	switch {
	case errors.Is(err, os.ErrNotExist) && exists(d.join(joiningName)):
		return foreign(d.path, "it holds an unfinished join; finish it with the same --join, or empty the directory")
	case errors.Is(err, os.ErrNotExist):
		return d.create(now)
	case err == nil:
		d.identity, err = decodeIdentity(content)
	}
	switch {
	case errors.Is(err, errMagic):
		return foreign(d.path, "file "+identityName+": "+err.Error())
	case errors.Is(err, errNewer):
		return fault.New(fault.DaemonNewer, "datadir.Open", ident.Ref{}, "data directory "+d.path, err)
	case err != nil:
		return damaged(d.path, fmt.Errorf("file %s: %w", identityName, err))
	}
	content, err = readSealed(d.join(incarnationName))
	switch {
	case errors.Is(err, os.ErrNotExist) && (d.fresh() || exists(d.join(joiningName))):
		return d.count(1) // the first start was cut after the identity
	case err == nil:
		d.incarnation, err = decodeIncarnation(content)
	}
	if err != nil {
		return damaged(d.path, fmt.Errorf("file %s: %w", incarnationName, err))
	}
	return d.count(d.incarnation + 1)
}

func (d *Dir) create(now vtime.UTC) error {
	var random [10]byte
	_, _ = rand.Read(random[:])
	d.identity = Identity{Node: 1, Cluster: ident.NewReference(now.UnixMilli(), random)}
	d.created = true
	if err := d.replace(d.join(identityName), encodeIdentity(d.identity), publicFile); err != nil {
		return fmt.Errorf("writing %s: %w", d.join(identityName), err)
	}
	return d.count(1)
}

// SecretsName is the default directory of secrets within a data directory. The node only reads it.
const SecretsName = "secrets"

// fresh says that nothing but the identity has ever been written: no start was completed.
func (d *Dir) fresh() bool {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return false
	}
	for _, e := range entries {
		switch e.Name() {
		case SecretsName, lockName, identityName, identityName + temporarySuffix, incarnationName + temporarySuffix:
		case "lost+found": // the directory is a mount point
		default:
			return false
		}
	}
	return true
}

func (d *Dir) count(n ident.Incarnation) error {
	if err := d.replace(d.join(incarnationName), encodeIncarnation(n), publicFile); err != nil {
		return fmt.Errorf("writing %s: %w", d.join(incarnationName), err)
	}
	d.incarnation = n
	return nil
}

// Close releases the directory.
func (d *Dir) Close() error { return d.lock.Close() }

// Path is the absolute path of the directory.
func (d *Dir) Path() string { return d.path }

// Identity says whose data this is.
func (d *Dir) Identity() Identity { return d.identity }

// Incarnation is the number of this start, from 1.
func (d *Dir) Incarnation() ident.Incarnation { return d.incarnation }

// Created reports whether this start created the directory.
func (d *Dir) Created() bool { return d.created }

// Sub returns the path of a directory inside, for another package, and makes it.
func (d *Dir) Sub(name string) (string, error) {
	path := d.join(name)
	if err := os.MkdirAll(path, folderMode); err != nil {
		return "", err
	}
	if d.temporary {
		return path, nil
	}
	return path, syncFolder(d.path)
}

func (d *Dir) join(names ...string) string {
	return filepath.Join(append([]string{d.path}, names...)...)
}

func foreign(path, why string) error {
	return fault.New(fault.DaemonForeign, "datadir.Open", ident.Ref{}, path+" is not a Nervix data directory: "+why, nil)
}

func damaged(path string, err error) error {
	return fault.New(fault.DaemonDamaged, "datadir.Open", ident.Ref{}, "data directory "+path, err)
}
