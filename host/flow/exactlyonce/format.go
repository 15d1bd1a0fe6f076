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

const formatVersion = 1

var (
	errMalformed = errors.New("an entry is malformed")
	errNewer     = errors.New("it was written by a newer version of Nervix")
)

// RecordKey returns the key of the entry that StoredLapse reads.
func RecordKey() []byte { return keyed.EntryKey(keyed.Shared(0), tableRecord, nil) }

// StoredInDoubt reports whether the value of RecordKey has a commit whose outcome only the sink knows.
func StoredInDoubt(value []byte) bool {
	r, err := decodeRecord(value)
	return err == nil && r.intent != ""
}

// StoredLapse returns the lapse in the value of RecordKey, or "" if there is none or it is unreadable.
func StoredLapse(value []byte) string {
	r, _ := decodeRecord(value)
	return r.lapse
}

// record is stored as follows. Numbers are uvarints, and other fields have their length before them.
//
//	record = version target backfill generation begun token intent fence lapse producers keys input*
//	input  = name (key value)* emptyKey
//
// producers and keys are a count and that many numbers. An input has the entries of the intent's origins.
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
}

func (r *record) encode() []byte {
	var b []byte
	begun := uint64(0)
	if r.begun {
		begun = 1
	}
	for _, n := range [...]uint64{formatVersion, r.target, r.backfill, r.generation, begun} {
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
	for i, name := range r.inputs {
		b = appendField(b, name)
		if r.intent != "" {
			r.intended[i].Entries(func(key, value []byte) { b = appendField(appendField(b, key), value) })
		}
		b = appendField(b, "")
	}
	return b
}

func appendField[T ~string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func decodeRecord(b []byte) (record, error) {
	in := reader{rest: b}
	version := in.number()
	if version > formatVersion {
		return record{}, errNewer
	}
	r := record{
		target: in.number(), backfill: in.number(), generation: in.number(), begun: in.number() != 0,
		token: Token(in.field()), intent: Token(in.field()), fence: Token(in.field()), lapse: string(in.field()),
		routing: Routing{Producers: in.numbers(), Keys: in.numbers()},
	}
	for len(in.rest) > 0 {
		set := new(origin.Set)
		r.inputs = append(r.inputs, string(in.field()))
		r.intended = append(r.intended, set)
		for key := in.field(); len(key) > 0; key = in.field() {
			if err := set.Load(key, in.field()); err != nil {
				return record{}, err
			}
		}
	}
	if in.failed || version != formatVersion {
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
