// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/plugins/fileroot/rotation"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// share decides which of the matching files one subtask of a parallel ingestor reads. Every subtask lists
// all files, and asks the host about those that it has not seen under their present name. A scan runs only
// when all its files are assigned.
type share struct {
	sdk.Share
	// mine has the answers for the files of the last listing.
	mine map[sighting]bool
	// held is what remains of the report of the files with positions. It is nil before and after that.
	held     []sdk.Claim
	reported bool
	// asking is set while a request is open; asked has its files, unless it is part of the report.
	asking bool
	asked  []sighting
	listed bool // the host knows that the first files are assigned
}

// sighting is a file under one name.
type sighting struct {
	name string
	inode
}

func (p *pattern) divided() bool { return p.share.Subtasks > 1 }

// assign reports whether the subtask of every file of a scan is known. If not, it adds a request to b,
// unless one is open.
func (s *scan) assign(b *sdk.Batch) bool {
	h := &s.share
	switch {
	case !s.divided():
		return true
	case h.asking:
		return false
	case !h.reported:
		s.report(b)
		return false
	}
	var claims []sdk.Claim
	for ; s.assigned < len(s.matching.all) && len(claims) < sdk.MaxClaims; s.assigned++ {
		one := s.matching.all[s.assigned]
		file := sighting{one.name, one.inode()}
		if _, known := h.mine[file]; !known {
			claims, h.asked = append(claims, s.claimOf(one.name, s.identify(one))), append(h.asked, file)
		}
	}
	if h.asking = len(claims) > 0; h.asking {
		b.Claim(sdk.Claims{Claims: claims})
		return false
	}
	// A file with several names goes by the first. To the rest of the scan, it looks taken by a member.
	current := make(map[sighting]bool, len(s.matching.all))
	for _, one := range s.matching.all {
		file := sighting{one.name, one.inode()}
		if current[file] = h.mine[file]; !current[file] && s.matching.byInode[file.inode].name == one.name {
			s.claimed[file.inode] = true
		}
	}
	h.mine = current
	return true
}

// report sends the next part of the report.
func (s *scan) report(b *sdk.Batch) {
	h := &s.share
	if h.held == nil {
		h.mine, s.assigned = make(map[sighting]bool), 0
		for _, m := range s.members {
			h.held = append(h.held, s.claimOf(m.name, m.id))
			h.mine[sighting{m.name, m.inode()}] = true
		}
		for _, m := range s.parked {
			if c := s.claimOf("", m.id); c[0] != 0 {
				h.held = append(h.held, c)
			}
		}
	}
	part := h.held[:min(len(h.held), sdk.MaxClaims)]
	if h.held, h.asking, h.reported = h.held[len(part):], true, len(part) == len(h.held); h.reported {
		h.held = nil
	}
	b.Claim(sdk.Claims{Claims: part, Held: true, Last: h.reported})
}

// identify returns the inode and the time of birth of a file, or nothing if it cannot be opened.
func (s *scan) identify(one beside) identity {
	f, _, err := s.look(one)
	if err != nil {
		return identity{} // its name decides, and the subtask that gets it reports the error
	}
	defer f.Close()
	return identity{ino: one.inode().ino, born: birth(f.raw)}
}

// claimOf returns the claim for a file, whose name may be empty. The device is left out, because each
// node numbers its mounts differently. A compressed or rotated copy goes to the subtask of its original,
// which alone can tell what has been read of it.
func (s *scan) claimOf(name string, id identity) (c sdk.Claim) {
	if id.ino != 0 {
		le := binary.LittleEndian
		c[0] = xxh3.Hash(le.AppendUint64(le.AppendUint64([]byte{0}, id.ino), uint64(id.born))) | 1
	}
	if name != "" {
		plain, _ := rotation.PlainName(name)
		original, _ := rotation.Original(name, func(name string) bool {
			_, listed := s.matching.named(name)
			return listed
		})
		for i, n := range [...]string{name, plain, original} {
			c[1+i] = xxh3.HashString(n) | 1
		}
	}
	return c
}

// awaitAssignment ends a Read that has nothing to do until the host has answered.
func awaitAssignment(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

// Assigned implements sdk.Sharer.
func (s *source) Assigned(a sdk.Assignment) error {
	p, ok := s.files.(*pattern)
	if !ok || !p.share.asking {
		return errors.New("the node assigned files that were not claimed")
	}
	h := &p.share
	asked := h.asked
	h.asking, h.asked = false, nil
	if a.Again {
		h.held, h.reported = nil, false
		return nil
	}
	if len(a.Mine) < len(asked) {
		return errors.New("the node assigned fewer files than were claimed")
	}
	for i, file := range asked {
		h.mine[file] = a.Mine[i]
	}
	return nil
}
