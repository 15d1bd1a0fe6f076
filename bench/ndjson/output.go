// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"
)

var seed = maphash.MakeSeed()

// digest stands for the values of some rows, however their numbers are spelt.
type digest struct {
	rows int
	sum  uint64 // of the hashes of the rows
	// descents counts the rows whose id is not above the one before: one for each repetition of the input, if the order was kept.
	descents int
	last     int64
}

func (d *digest) add(e event) {
	if d.rows > 0 && e.ID <= d.last {
		d.descents++
	}
	e.At = e.At.UTC()
	d.rows, d.sum, d.last = d.rows+1, d.sum+maphash.Comparable(seed, e), e.ID
}

// judge checks the outputs of one input. Bytes that were right once are not decoded again.
type judge struct {
	want  digest
	right []uint64
}

func (j *judge) verify(path string, anyOrder bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	var whole maphash.Hash
	whole.SetSeed(seed)
	size, err := io.Copy(&whole, f)
	if err != nil || slices.Contains(j.right, whole.Sum64()) {
		return err
	}
	got, err := digestOf(io.NewSectionReader(f, 0, size))
	switch {
	case err != nil:
		return fmt.Errorf("%s, line %d: %w", path, got.rows+1, err)
	case got.rows != j.want.rows:
		return fmt.Errorf("%s has %d rows, want %d", path, got.rows, j.want.rows)
	case got.sum != j.want.sum:
		return fmt.Errorf("%s has other values than the input must give", path)
	case got.descents == j.want.descents:
		j.right = append(j.right, whole.Sum64())
	case !anyOrder:
		return fmt.Errorf("%s has its rows in another order than the input", path)
	}
	return nil
}

func digestOf(r io.Reader) (d digest, err error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 256<<10), 256<<10)
	for csv := false; lines.Scan(); {
		line := lines.Bytes()
		if !csv && d.rows == 0 && string(line) == csvHeader {
			csv = true
			continue
		}
		if v := bytes.Split(line, []byte{','}); csv && len(v) == 6 { // no value of this job needs quotes
			line = fmt.Appendf(nil, `{"id":%s,"device":%q,"at":%q,"value":%s,"ok":%s,"message":%q}`,
				v[0], v[1], v[2], v[3], v[4], v[5])
		}
		var e event
		if err := json.Unmarshal(line, &e); err != nil {
			return d, err
		}
		d.add(e)
	}
	return d, lines.Err()
}
