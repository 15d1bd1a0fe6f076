// SPDX-License-Identifier: Apache-2.0

package httpconn

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/plugins/httpbody"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// maxSampleBytes bounds the flattened samples of one response. A range repeats its labels for each.
const maxSampleBytes = 128 << 20

// sampleHeaderBytes precede each flattened sample: its time in Unix nanoseconds and its length.
const sampleHeaderBytes = 12

var errNotAResult = errors.New("it is not a result of the Prometheus query API; 'addr' is the URL before /api/v1")

// queryResult is a response of the query API.
type queryResult struct {
	// samples has a header and a JSON object for each. A native histogram has the header alone.
	samples           []byte
	failure, warnings string
}

// flatten converts a response to one object per sample. Errors do not quote the response.
//
// It checks only the structure, and copies labels as they are, because the codec validates each row
// anyway. Decoding with encoding/json would cost more than the rest of a pipeline.
func flatten(body []byte) (r queryResult, err error) {
	var f flattener
	var status, errorType, message, kind string
	var warnings []string
	var result []byte
	for key, value := range f.items(body, '{') {
		switch string(key) {
		case "status":
			f.decode(value, &status)
		case "errorType":
			f.decode(value, &errorType)
		case "error":
			f.decode(value, &message)
		case "warnings":
			f.decode(value, &warnings)
		case "data":
			for key, value := range f.items(value, '{') {
				if string(key) == "resultType" {
					f.decode(value, &kind)
				} else if string(key) == "result" {
					result = value
				}
			}
		}
	}
	f.text, f.out = kind == "string", make([]byte, 0, len(body)+len(body)/2)
	switch {
	case status == "error":
		return queryResult{failure: errorType + ": " + message}, nil
	case status != "success":
		return r, errNotAResult
	case kind == "scalar", kind == "string":
		f.add(nil, result)
	case kind == "vector", kind == "matrix":
		for _, series := range f.items(result, '[') {
			f.addSeries(series)
		}
	default:
		return r, errNotAResult
	}
	if f.err != nil {
		return r, f.err
	}
	return queryResult{samples: f.out, warnings: strings.Join(warnings, "; ")}, nil
}

// flattener collects samples. After its first error, all its iterations end.
type flattener struct {
	text bool // values are strings
	out  []byte
	err  error
	// stamp is the RFC 3339 form of the time of the last sample.
	stamp     []byte
	stampedAt int64
}

func (f *flattener) require(ok bool) bool {
	if !ok && f.err == nil {
		f.err = errNotAResult
	}
	return f.err == nil
}

func (f *flattener) decode(value []byte, into any) { f.require(json.Unmarshal(value, into) == nil) }

// items iterates over the keys and values of an object, or the elements of an array, depending on the
// opening bracket. Values are not empty. A null has no items.
func (f *flattener) items(text []byte, bracket byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		rest := bytes.TrimSpace(text)
		if string(rest) == "null" || !f.require(len(rest) >= 2 && rest[0] == bracket && rest[len(rest)-1] == bracket+2) {
			return
		}
		for rest = bytes.TrimSpace(rest[1 : len(rest)-1]); len(rest) > 0; {
			var key, value []byte
			if bracket == '{' {
				if key, rest = cutValue(rest, ':'); !f.require(len(key) >= 2 && key[0] == '"') {
					return
				}
				key = key[1 : len(key)-1]
			}
			if value, rest = cutValue(rest, ','); !f.require(len(value) > 0) || !yield(key, value) {
				return
			}
		}
	}
}

// cutValue splits text at the first separator outside strings and brackets, or else at its end. The
// value is nil if it is not closed.
func cutValue(text []byte, separator byte) (value, rest []byte) {
	depth, i := 0, 0
	for ; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case c|0x20 == '{': // or [
			depth++
		case c|0x20 == '}':
			depth--
		case c == separator && depth == 0:
			return bytes.TrimSpace(text[:i]), text[i+1:]
		}
	}
	if depth != 0 || i > len(text) {
		return nil, nil
	}
	return bytes.TrimSpace(text), nil
}

// addSeries adds the samples of an element of a vector or matrix.
func (f *flattener) addSeries(series []byte) {
	var metric, point, values, histograms []byte
	for key, value := range f.items(series, '{') {
		switch string(key) {
		case "metric":
			metric = value
		case "value", "histogram":
			point = value
		case "values":
			values = value
		case "histograms":
			histograms = value
		}
	}
	labels, err := labelMembers(metric)
	if f.require(err == nil && len(point)+len(values)+len(histograms) > 0) && point != nil {
		f.add(labels, point)
	}
	for _, points := range [...][]byte{values, histograms} {
		if points != nil {
			for _, point := range f.items(points, '[') {
				f.add(labels, point)
			}
		}
	}
}

// add appends the sample of `[seconds, "value"]`.
func (f *flattener) add(labels, point []byte) {
	if !f.require(len(point) > 2 && point[0] == '[') {
		return
	}
	first, rest := cutValue(point[1:len(point)-1], ',')
	value, rest := cutValue(rest, ',')
	seconds, err := strconv.ParseFloat(string(first), 64)
	if !f.require(err == nil && math.Abs(seconds) < 9e9 && len(value) >= 2 && rest == nil) {
		return
	}
	at := int64(math.Round(seconds*1000)) * int64(time.Millisecond)
	if f.stamp == nil || at != f.stampedAt {
		f.stamp, f.stampedAt = time.Unix(0, at).UTC().AppendFormat(f.stamp[:0], time.RFC3339Nano), at
	}
	out := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(f.out, uint64(at)), 0)
	start := len(out)
	if value[0] != '"' {
		f.out = out
		f.require(value[0] == '{')
		return
	}
	if out = append(append(out, '{'), labels...); len(labels) > 0 {
		out = append(out, ',')
	}
	out = append(out, `"value":`...)
	switch number, err := strconv.ParseFloat(string(value[1:len(value)-1]), 64); {
	case f.text:
		out = append(out, value...)
	case !f.require(err == nil):
	case math.IsNaN(number) || math.IsInf(number, 0): // JSON has neither
		out = append(out, "null"...)
	default:
		out = strconv.AppendFloat(out, number, 'f', -1, 64)
	}
	f.out = append(append(append(out, `,"timestamp":"`...), f.stamp...), `"}`...)
	binary.LittleEndian.PutUint32(f.out[start-4:], uint32(len(f.out)-start))
	if len(f.out) > maxSampleBytes {
		f.err = fmt.Errorf("its samples have more than %d bytes; select fewer series or a shorter range", maxSampleBytes)
	}
}

// labelMembers returns the members of an object of labels, without the braces. Labels named value or
// timestamp get the prefix exported_, as Prometheus does when the labels of a scrape collide.
func labelMembers(object []byte) ([]byte, error) {
	if len(object) == 0 || string(object) == "null" {
		return nil, nil
	} else if len(object) < 2 || object[0] != '{' {
		return nil, errNotAResult
	}
	if bytes.Contains(object, []byte(`"value"`)) || bytes.Contains(object, []byte(`"timestamp"`)) {
		var labels map[string]string
		if json.Unmarshal(object, &labels) != nil {
			return nil, errNotAResult
		}
		for _, name := range []string{"value", "timestamp"} {
			if label, ok := labels[name]; ok {
				free := name
				for ok {
					free = "exported_" + free
					_, ok = labels[free]
				}
				labels[free] = label
				delete(labels, name)
			}
		}
		object, _ = json.Marshal(labels) // strings cannot fail
	}
	return bytes.TrimSpace(object[1 : len(object)-1]), nil
}

// sampleCursor is the cursor of queryResult.samples.
type sampleCursor struct {
	rest  []byte
	query uint64
	rows  uint32
}

func newSampleCursor(m httpbody.Message, number uint64, _ *sdk.SourceRequest) (cursor, error) {
	return &sampleCursor{rest: m.Body, query: number}, nil
}

func (c *sampleCursor) next() (at int64, object []byte) {
	end := sampleHeaderBytes + int(binary.LittleEndian.Uint32(c.rest[8:]))
	at, object = int64(binary.LittleEndian.Uint64(c.rest)), c.rest[sampleHeaderBytes:end]
	c.rest, c.rows = c.rest[end:], c.rows+1
	return at, object
}

func (c *sampleCursor) Rows() uint32 { return c.rows }

func (c *sampleCursor) Done() bool { return len(c.rest) == 0 }

func (c *sampleCursor) Skip(rows uint32) {
	for c.rows < rows && !c.Done() {
		c.next()
	}
}

func (c *sampleCursor) Fill(b *sdk.Batch) bool {
	var position [16]byte
	binary.LittleEndian.PutUint64(position[:], c.query)
	for !c.Done() && !b.Full() {
		at, object := c.next()
		if binary.LittleEndian.PutUint64(position[8:], uint64(c.rows)); len(object) > 0 {
			b.Append(object, position[:])
		} else {
			b.AppendError(position[:], "the sample is a native histogram; query histogram_quantile, histogram_sum or the like")
		}
		b.SetInt64(0, at)
	}
	return !b.Full()
}
