// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// now is the execution snapshot: one value per unit of work.
type now struct{}

func newNow(site) node { return now{} }

func (now) eval(r *run, _ []byte) column {
	c := column{kind: types.Datetime, n: 1, konst: true, fixed: r.mem.bytes(8)}
	loop.View[int64](c.fixed)[0] = r.env.Now.NS()
	return c
}

// uuid is a new UUID per row. Version 4 is random; version 7 begins with the milliseconds of the execution snapshot.
type uuid struct {
	name    string
	version byte
	place
}

const uuidText = 36

func newUUID(version byte) kernel {
	return func(s site) node { return &uuid{name: s.name, version: version} }
}

func (x *uuid) eval(r *run, sel []byte) column {
	var id [16]byte
	drawn := id[:]
	if x.version == 7 {
		ns := r.env.Now.NS()
		if ns < 0 {
			return r.exhausted(sel, "uuid_v7: the time is before 1970")
		}
		binary.BigEndian.PutUint64(id[:8], uint64(ns/1_000_000)<<16)
		drawn = id[6:]
	}
	n := r.n
	if limit := r.textLimit(); n > limit/uuidText {
		n = limit / uuidText
	}
	out := r.newText(types.String, r.n, n*uuidText, false, x.root)
	random := r.mem.bytes(n * len(drawn))
	if n > 0 {
		r.env.Random(random)
	}
	for i := range r.n {
		if i >= n {
			r.reject(&out, sel, i, noRoom, x.name+": "+builtin.NoRoom.Text)
			out.offs[i+1] = out.offs[i]
			continue
		}
		copy(drawn, random[i*len(drawn):])
		id[6] = id[6]&0x0f | x.version<<4
		id[8] = id[8]&0x3f | 0x80
		writeUUID(out.text[i*uuidText:(i+1)*uuidText], &id)
		out.offs[i+1] = int32((i + 1) * uuidText)
	}
	return out
}

func writeUUID(dst []byte, id *[16]byte) {
	hex.Encode(dst[0:8], id[0:4])
	dst[8] = '-'
	hex.Encode(dst[9:13], id[4:6])
	dst[13] = '-'
	hex.Encode(dst[14:18], id[6:8])
	dst[18] = '-'
	hex.Encode(dst[19:23], id[8:10])
	dst[23] = '-'
	hex.Encode(dst[24:36], id[10:16])
}
