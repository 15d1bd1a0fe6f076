// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"encoding/binary"
	"errors"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// All entries are in the shared branch of key group 0.
const (
	// tableRecord has the record, under the empty key.
	tableRecord keyed.Table = iota
	// tableApplied has the entries of the applied origins. A key begins with the index of its
	// input, big-endian in four bytes.
	tableApplied
)

// A record has orphanVersion only if it has orphans.
const formatVersion, orphanVersion = 1, 2

var (
	errMalformed = errors.New("an entry is malformed")
	errNewer     = errors.New("it was written by a newer version of Nervix")
)

// RecordKey returns the key of the entry that StoredLapse reads.
func RecordKey() []byte { return keyed.EntryKey(keyed.Shared(0), tableRecord, nil) }

// StoredLapse returns the lapse in the value of RecordKey, or "" if there is none or it is unreadable.
func StoredLapse(value []byte) string {
	r, _ := decodeRecord(value)
	return r.lapse
}

// record is stored as follows. Numbers are uvarints, and other fields have their length before them.
//
//	record = version target backfill generation begun token intent fence lapse producers keys [orphans] input*
//	orphan = subtask resolved previous intent fence final
//	input  = name set+
//	set    = (key value)* emptyKey
//
// producers and keys are a count and that many numbers, and orphans likewise. An input has a set with the
// origins of the intent, and one for each orphan.
type record struct {
	target     uint64 // Config.Target when the token was last read
	backfill   uint64 // Config.Backfill at that time
	generation uint64 // the greatest in which a commit is known to have succeeded
	begun      bool   // token belongs to the current generation
	token      Token
	// intent and fence are the successors of token that may have been sent. Each may be empty.
	intent, fence Token
	lapse         string
	routing       Routing
	inputs        []string
	intended      []*origin.Set // by input; meaningful only with an intent
	orphans       []storedOrphan
}

func (r *record) encode() []byte {
	var b []byte
	version := uint64(formatVersion)
	if len(r.orphans) > 0 {
		version = orphanVersion
	}
	for _, n := range [...]uint64{version, r.target, r.backfill, r.generation, bit(r.begun)} {
		b = binary.AppendUvarint(b, n)
	}
	for _, token := range [...]Token{r.token, r.intent, r.fence} {
		b = appendField(b, token)
	}
	b = appendField(b, r.lapse)
	for _, hashes := range [...][]uint64{r.routing.Producers, r.routing.Keys} {
		b = binary.AppendUvarint(b, uint64(len(hashes)))
		for _, hash := range hashes {
			b = binary.AppendUvarint(b, hash)
		}
	}
	if version == orphanVersion {
		b = appendOrphans(b, r.orphans)
	}

	// The inputs take the rest of the value, so they need no count.
	appendEntry := func(key, value []byte) { b = appendField(appendField(b, key), value) }
	for i, name := range r.inputs {
		b = appendField(b, name)
		if r.intent != "" {
			r.intended[i].Entries(appendEntry)
		}
		b = appendField(b, "")
		for _, o := range r.orphans {
			o.intended[i].Entries(appendEntry)
			b = appendField(b, "")
		}
	}
	return b
}

func appendOrphans(b []byte, orphans []storedOrphan) []byte {
	b = binary.AppendUvarint(b, uint64(len(orphans)))
	for _, o := range orphans {
		b = binary.AppendUvarint(b, uint64(o.Subtask))
		b = binary.AppendUvarint(b, bit(o.resolved))
		for _, token := range [...]Token{o.Previous, o.Intent, o.Fence, o.final} {
			b = appendField(b, token)
		}
	}
	return b
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

func appendField[T ~string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func decodeRecord(b []byte) (record, error) {
	in := reader{rest: b}
	version := in.number()
	if version > orphanVersion {
		return record{}, errNewer
	}
	r := record{
		target: in.number(), backfill: in.number(), generation: in.number(), begun: in.number() != 0,
		token: Token(in.field()), intent: Token(in.field()), fence: Token(in.field()), lapse: string(in.field()),
		routing: Routing{Producers: in.numbers(), Keys: in.numbers()},
	}
	if version == orphanVersion {
		r.orphans = in.orphans()
	}
	for len(in.rest) > 0 {
		r.inputs = append(r.inputs, string(in.field()))
		r.intended = append(r.intended, in.set())
		for i, o := range r.orphans {
			r.orphans[i].intended = append(o.intended, in.set())
		}
	}
	if in.failed || version < formatVersion {
		return record{}, errMalformed
	}
	return r, nil
}

// reader consumes a stored value. After a failure it returns zeros.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		*r = reader{failed: true}
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *reader) field() []byte {
	n := r.number()
	if n > uint64(len(r.rest)) {
		*r = reader{failed: true}
		return nil
	}
	field := r.rest[:n]
	r.rest = r.rest[n:]
	return field
}

func (r *reader) numbers() (list []uint64) {
	for n := r.number(); n > 0 && !r.failed; n-- {
		list = append(list, r.number())
	}
	return list
}

func (r *reader) set() *origin.Set {
	set := new(origin.Set)
	for key := r.field(); len(key) > 0; key = r.field() {
		if err := set.Load(key, r.field()); err != nil {
			*r = reader{failed: true}
		}
	}
	return set
}

func (r *reader) orphans() (list []storedOrphan) {
	for n := r.number(); n > 0 && !r.failed; n-- {
		var o storedOrphan
		o.Subtask = int(r.number())
		o.resolved = r.number() != 0
		for _, token := range [...]*Token{&o.Previous, &o.Intent, &o.Fence, &o.final} {
			*token = Token(r.field())
		}
		list = append(list, o)
	}
	return list
}
