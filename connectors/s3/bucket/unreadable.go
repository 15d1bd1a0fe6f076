// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// maxSkippedListings bounds the backoff of an object that the service does not deliver.
	maxSkippedListings = 127
	// maxWaitingObjects is how many such objects keep a position in addition to trackedObjects.
	maxWaitingObjects = 30_000
	// maxErrorParts bounds the results of ErrorPart between two listings.
	maxErrorParts = 1000
)

// Backoff counts the listings for which an unreadable object is not requested. The zero value skips none.
type Backoff struct{ skip, next int }

// Postpone follows a failed request. Each call doubles the number of listings to skip.
func (b *Backoff) Postpone() {
	b.skip = b.next
	b.next = min(2*b.next+1, maxSkippedListings)
}

// Skip counts one listing, and reports whether the object must still wait.
func (b *Backoff) Skip() bool {
	if b.skip == 0 {
		return false
	}
	b.skip--
	return true
}

// ErrorPart returns a part for one message error that says why p was not read, or nil if that is not
// needed. Call it before Finish. The error has a position of its own, because p is tried again later.
func (t *Tracker) ErrorPart(b *sdk.Batch, p *Part) *Part {
	if p.reported || t.errorParts == maxErrorParts {
		return nil
	}
	t.errorParts++
	t.lastNumber++
	e := &Part{Object: p.Object, id: hash("error", fmt.Sprint(t.lastNumber)), number: t.lastNumber, errorOnly: true}
	t.parts[e.id] = e // no listing has it, so the next one retires it
	b.Announce(e.number, "", e.id[:])
	return e
}

// unreadObjects are those that are reported as not read. Up to maxUnread have an entry under their own
// name. The others share one, so that their table stays marked until the last is read or removed.
type unreadObjects struct {
	named   map[string]*Part // by key; of two versions, the later one
	unnamed int
}

// reportUnread lists an object as not read, unless it is already.
func (t *Tracker) reportUnread(b *sdk.Batch, p *Part, problem error) {
	if p.reported {
		return
	}
	p.reported = true
	if t.unread.named == nil {
		t.unread.named = map[string]*Part{}
	}
	if len(t.unread.named) < maxUnread {
		t.unread.named[p.Key] = p
		b.Unread(p.Key, problem.Error())
		return
	}
	t.log.Warn("an object was not read to its end", "bucket", t.bucket.name, "key", p.Key, "reason", problem)
	p.unnamed = true
	t.unread.unnamed++
	if t.unread.unnamed == 1 {
		b.Unread(t.unnamedEntry(), "they were not read to their end; the node's log names them")
	}
}

// clearUnread takes back the report of an object that has now been read, or is gone.
func (t *Tracker) clearUnread(b *sdk.Batch, p *Part) {
	switch {
	case p.unnamed:
		t.unread.unnamed--
		if t.unread.unnamed == 0 {
			b.Unread(t.unnamedEntry(), "")
		}
	case t.unread.named[p.Key] == p:
		delete(t.unread.named, p.Key)
		b.Unread(p.Key, "")
	}
	p.reported, p.unnamed = false, false
}

func (t *Tracker) unnamedEntry() string {
	return "further objects in s3://" + t.bucket.name + "/" + t.prefix
}

// ArchivedObjects are those of a listing that are archived and unread. They have no position.
type ArchivedObjects struct {
	Count int
	first string // a key
}

// Add counts an object.
func (a *ArchivedObjects) Add(key string) {
	if a.Count == 0 {
		a.first = key
	}
	a.Count++
}

// Update replaces a with the objects of a new listing. If they differ, it lists them as one unread
// entry, which makes a source without follow incomplete.
func (a *ArchivedObjects) Update(b *sdk.Batch, listed ArchivedObjects, bucket *Bucket, prefix string, follow bool) {
	if listed == *a {
		return
	}
	*a = listed
	name := "archived objects in s3://" + bucket.name + "/" + prefix
	if a.Count == 0 {
		b.Unread(name, "")
		return
	}
	b.Unread(name, fmt.Sprintf("%d are in an archive storage class, such as %s; they are read once they are restored",
		a.Count, a.first))
	if !follow {
		b.Incomplete()
	}
}

// readBeforeRestart returns the fingerprints of the objects below the floor that count as read after a
// restart. Only their number is stored. Lifecycle rules archive the oldest objects first, so among
// those of an archive class it is the newest that were read before they were archived.
func (t *Tracker) readBeforeRestart(l listing) []uint64 {
	slices.SortFunc(l.olderArchived, func(a, b age) int { return b.compare(a) })
	read := l.older
	for _, object := range l.olderArchived {
		if uint64(len(read)) >= t.history.stored.count {
			t.listed = false // the next listing yields or reports the others
			break
		}
		read = append(read, object.id.fingerprint())
	}
	slices.Sort(read)
	return read
}
