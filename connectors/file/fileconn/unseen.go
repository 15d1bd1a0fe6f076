// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"
)

// unseen picks the files that rotation has made of a name since a time (ns of UTC), the oldest first. Nothing is known of their content, so only
// names that go on behind the whole name count: `app-2.log` may be the log of another worker. present is the file at the name, or nil.
// The error is that of files that could not be looked into.
func (d folder) unseen(among []beside, since int64, present *os.File) (found []beside, failed error) {
	ages := make(map[string]int64)
	for _, one := range among {
		if one.info.Size() == 0 || one.info.ModTime().UnixNano() <= since || !strings.HasPrefix(one.name, d.name) || !d.rotated(one.name) {
			continue
		}
		f, info, err := d.look(one)
		if err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		if ages[one.name] = age(birth(f), info); ages[one.name] > since && (present == nil || succeeds(present, f, ages[one.name])) {
			found = append(found, one)
		}
		_ = f.Close()
	}
	slices.SortFunc(found, func(a, b beside) int {
		return cmp.Or(cmp.Compare(ages[a.name], ages[b.name]), d.inOrder(a.name, b.name))
	})
	return found, failed
}

// succeeds says whether a file was begun anew after a rotated one of some age: it has changed since, and does not hold the same.
func succeeds(f, rotated *os.File, age int64) bool {
	info, err := f.Stat()
	return err == nil && max(birth(f), info.ModTime().UnixNano()) >= age && !continues(f, rotated)
}

// continues says whether a file has the last bytes of another at the same place: as many as the check of a position covers.
func continues(f, other *os.File) bool {
	info, err := other.Stat()
	if err != nil {
		return false
	}
	from := checkedFrom(info.Size())
	got, want := make([]byte, info.Size()-from), make([]byte, info.Size()-from)
	_, err = f.ReadAt(got, from)
	_, otherErr := other.ReadAt(want, from)
	return err == nil && otherErr == nil && bytes.Equal(got, want)
}
