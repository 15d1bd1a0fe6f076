// SPDX-License-Identifier: Apache-2.0

package repository

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire/backupfmt"
	"github.com/nervix-go/nervix/test/kit/require"
)

// expectError requires an error whose messages contain all parts.
func expectError(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error with %q", parts)
	}
	text := err.Error()
	list, _ := errors.AsType[fault.Diagnostics](err)
	for _, d := range list {
		text += "\n" + d.Message
	}
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in: %s", part, text)
		}
	}
}

func TestEveryDamagedObjectIsNamedAndStoredAgain(t *testing.T) {
	m := newMemory()
	values := []string{"a", "b", "c", strings.Repeat("large", backupfmt.ObjectBytes/4)}
	require.Equal(t, backUp(t, m, 1, values...).NewObjects, 6)
	files := names(t, m, objectsDir)
	slices.SortFunc(files, func(a, b string) int {
		return len(m.files[objectsDir+"/"+b].content) - len(m.files[objectsDir+"/"+a].content)
	})
	missing, truncated, flipped, swapped := files[0], files[1], files[2], files[3]
	content := func(name string) []byte { return bytes.Clone(m.files[objectsDir+"/"+name].content) }
	altered := content(flipped)
	altered[len(altered)-6] ^= 1
	require.NoError(t, errors.Join(
		m.Delete(t.Context(), objectsDir, missing),
		m.Write(t.Context(), objectsDir, truncated, content(truncated)[:10]),
		m.Write(t.Context(), objectsDir, swapped, content(flipped)),
		m.Write(t.Context(), objectsDir, flipped, altered),
	))
	_, err := restore(t.Context(), m, Selection{})
	expectError(t, err, missing[:32]+"-* is missing", truncated+" has the wrong size", flipped+" does not match", swapped)

	require.NoError(t, errors.Join(m.Delete(t.Context(), objectsDir, flipped), m.Delete(t.Context(), objectsDir, swapped)))
	require.Equal(t, backUp(t, m, 2, values...).NewObjects, 4)
	require.Equal(t, restoreAll(t, m), 2)
}

func TestAnObjectFromADamagedTransferIsNotKept(t *testing.T) {
	m := newMemory()
	w, err := (&Repository{m, "place"}).NewWriter(t.Context(), nil)
	require.NoError(t, err)
	archive := cluster{origin: ownCluster, values: []string{"right"}}.archive(w)
	expectError(t, w.Store(t.Context(), bytes.NewReader(bytes.Replace(archive, []byte("right"), []byte("wrong"), 1))), "checksum")
	w.Close(t.Context())
	require.Equal(t, len(m.files), 0)
}

func TestAnInterruptedBackupLeavesTheObjectsThatAnotherReuses(t *testing.T) {
	m := newMemory()
	c := cluster{origin: ownCluster, values: []string{"shared", "cut off"}}
	first, err := (&Repository{m, "place"}).NewWriter(t.Context(), nil)
	require.NoError(t, err)
	defer first.Close(t.Context())
	archive := c.archive(first)

	// The stream ends after the first section, once a second backup has reused its object.
	const tarBlock = 512
	end := (bytes.Index(archive, []byte(`"shared"`))/tarBlock + 1) * tarBlock
	rest := readerFunc(func([]byte) (int, error) {
		first.uploads.Wait()
		require.Equal(t, c.backUp(t, m).ReusedObjects, 1)
		return 0, io.ErrUnexpectedEOF
	})
	err = first.Store(t.Context(), io.MultiReader(bytes.NewReader(archive[:end]), rest))
	require.Equal(t, fault.CodeOf(err), fault.BackupDamaged)
	require.Equal(t, restoreAll(t, m), 1)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestSelection(t *testing.T) {
	m := newMemory()
	backUp(t, m, 10, "first", "dropped")
	second := backUp(t, m, 20, "second")
	cluster{origin: otherCluster, second: 30}.backUp(t, m) // the cluster that awaits the restore
	for want, selection := range map[string]Selection{
		"second": {Cluster: true}, "first": {At: at(19)}, `"second"`: {At: at(20)}, "dropped": {Domain: "d1"},
	} {
		archive, err := restore(t.Context(), m, selection)
		require.NoError(t, err)
		if !strings.Contains(archive, want) || selection.Domain != "" && strings.Contains(archive, "first") {
			t.Errorf("%+v does not select %s", selection, want)
		}
	}
	_, err := restore(t.Context(), m, Selection{At: at(9)})
	expectError(t, err, "has no backup at or before")
	_, err = restore(t.Context(), m, Selection{Domain: "absent"})
	expectError(t, err, "has no backup of domain absent")

	require.NoError(t, m.Write(t.Context(), backupsDir, second.Name, nil))
	_, err = restore(t.Context(), m, Selection{Cluster: true})
	expectError(t, err, second.Name+" does not match its checksum")
}

func TestABackupFromAWrongClockIsNamed(t *testing.T) {
	m := newMemory()
	cluster{origin: otherCluster, second: 2000}.backUp(t, m)
	ahead := backUp(t, m, 1000, "old")
	require.Equal(t, len(ahead.Warnings), 0)
	warnings := backUp(t, m, 1, "new").Warnings
	if len(warnings) != 1 || !strings.Contains(warnings[0], ahead.Name) {
		t.Errorf("the warnings are %q", warnings)
	}
}

func TestCutBackup(t *testing.T) {
	const name = "20270104T220000.000Z-" + ownCluster + "-0123456789abcdef"
	for prefix, want := range map[string]string{"": ".", "/": "/", "a/b/": "a/b/", "s3://bucket/": "s3://bucket/"} {
		location, got := CutBackup(prefix + "backups/" + name)
		require.Equal(t, location+" "+got, want+" "+name)
	}
	_, got := CutBackup("nobackups/" + name)
	require.Equal(t, got, "")
}

func newKey(t testing.TB) (age.Identity, []Recipient) {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	recipient, _ := ParseRecipient(identity.Recipient().String())
	return identity, []Recipient{recipient}
}

func TestChangingTheRecipient(t *testing.T) {
	m := newMemory()
	oldKey, oldRecipient := newKey(t)
	newKey, newRecipient := newKey(t)
	take := func(second int, to []Recipient) Published {
		return cluster{ownCluster, second, []string{"secret"}, to}.backUp(t, m)
	}
	take(1, oldRecipient)
	require.Equal(t, take(2, oldRecipient).NewObjects, 0)
	last := take(3, newRecipient)
	require.Equal(t, last.ReusedObjects, 0)

	_, err := restore(t.Context(), m, Selection{})
	expectError(t, err, "is encrypted")
	_, err = restore(t.Context(), m, Selection{Identities: []age.Identity{oldKey}})
	expectError(t, err, "encrypted to another recipient")
	require.Equal(t, restoreAll(t, m, oldKey, newKey), 3)
	require.Equal(t, prune(t, m, last, 3), Pruned{Backups: 2, Objects: 2})
	require.Equal(t, restoreAll(t, m, newKey), 1)
	require.Equal(t, len(take(4, nil).Warnings), 1)
}

// FuzzIndex mutates what follows the checksum, which would otherwise reject nearly every input.
func FuzzIndex(f *testing.F) {
	m := newMemory()
	p := backUp(f, m, 1, "a", "b")
	_, body, _ := bytes.Cut(m.files[backupsDir+"/"+p.Name].content, []byte("\n"))
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		m := m.clone()
		file := append([]byte(indexMagic+backupfmt.Digest(body)+"\n"), body...)
		require.NoError(t, m.Write(t.Context(), backupsDir, p.Name, file))
		_, err := restore(t.Context(), m, Selection{Domain: "d1"})
		if err != nil && fault.CodeOf(err) == "" {
			t.Errorf("an error without a code: %v", err)
		}
	})
}

func FuzzObject(f *testing.F) {
	identity, recipients := newKey(f)
	id, content := backupfmt.ObjectID{1}, []byte("the content of an object")
	for _, to := range [][]age.Recipient{nil, {recipients[0].key}} {
		file, err := seal(append(id[:], content...), to)
		require.NoError(f, err)
		f.Add(file, to != nil)
	}
	f.Fuzz(func(t *testing.T, file []byte, encrypted bool) {
		var identities []age.Identity
		if encrypted {
			identities = append(identities, identity)
		}
		got, err := decodeObject(file, id, len(content), identities)
		if err == nil && len(got) != len(content) {
			t.Errorf("got %d bytes", len(got))
		}
	})
}
