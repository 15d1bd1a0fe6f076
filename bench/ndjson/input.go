// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"time"
)

var words = strings.Fields("alpha beta gamma delta epsilon zeta eta theta iota kappa lambda mu nu xi omicron pi rho sigma tau upsilon phi chi psi omega")

// word is what kept messages contain.
const word = "omega"

const csvHeader = "id,device,at,value,ok,message"

// input describes the input file and the rows that it must give.
type input struct {
	lines int
	bytes int64
	kept  digest
}

// generate writes the input, always the same for a number of lines.
func generate(path string, lines int) input {
	var kept digest
	f, err := os.Create(path)
	check(err)
	w := bufio.NewWriterSize(f, 1<<20)
	r := rand.New(rand.NewPCG(7, 7))
	row := `{"id":%d,"device":"dev-%04d","at":"2026-01-01T00:00:%02dZ","value":%.3f,"ok":%t,"message":"%s"}` + "\n"
	if strings.HasSuffix(path, ".csv") {
		row = "%d,dev-%04d,2026-01-01T00:00:%02dZ,%.3f,%t,%s\n"
		fmt.Fprintln(w, csvHeader)
	}
	var message []byte
	for i := range lines {
		message = message[:0]
		for n := range 12 {
			if n > 0 {
				message = append(message, ' ')
			}
			message = append(message, words[r.IntN(len(words))]...)
		}
		value := math.Round(r.Float64()*100_000) / 1000
		if bytes.Contains(message, []byte(word)) {
			kept.add(event{
				ID: int64(i), Device: fmt.Sprintf("dev-%04d", i%1000), At: time.Date(2026, 1, 1, 0, 0, i%60, 0, time.UTC),
				Value: value, OK: i%2 == 0, Message: strings.ToUpper(string(message)),
			})
		}
		fmt.Fprintf(w, row, i, i%1000, i%60, value, i%2 == 0, message)
	}
	check(w.Flush())
	info, err := f.Stat()
	check(err)
	check(f.Sync()) // or the first contender that syncs pays for it
	check(f.Close())
	return input{lines, info.Size(), kept}
}

// repeat makes the file hold its lines n times.
func (in input) repeat(path string, n int) input {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	check(err)
	buffer := make([]byte, 1<<20)
	for range n - 1 {
		_, err := io.CopyBuffer(struct{ io.Writer }{f}, io.NewSectionReader(f, 0, in.bytes), buffer) // in writes of the size that generate makes
		check(err)
	}
	check(f.Sync())
	check(f.Close())
	return input{n * in.lines, int64(n) * in.bytes, digest{rows: n * in.kept.rows, sum: uint64(n) * in.kept.sum, descents: n - 1}}
}
