// SPDX-License-Identifier: Apache-2.0

package httpconn

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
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

// point is `[seconds, "value"]`. It aliases the response.
type point struct {
	seconds float64
	value   []byte // in quotes, or the object of a native histogram
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *point) UnmarshalJSON(text []byte) (err error) {
	seconds, value, ok := bytes.Cut(text, []byte(","))
	if !ok || text[0] != '[' {
		return errNotAResult
	}
	p.seconds, err = strconv.ParseFloat(string(bytes.TrimSpace(seconds[1:])), 64)
	p.value = bytes.TrimSpace(value[:len(value)-1])
	if err != nil || math.Abs(p.seconds) >= math.MaxInt64/1e9 || p.value[0] == '"' && !json.Valid(p.value) {
		return errNotAResult
	}
	return nil
}

// series is an element of a vector or matrix.
type series struct {
	Metric     json.RawMessage `json:"metric"`
	Value      point           `json:"value"`
	Histogram  point           `json:"histogram"`
	Values     []point         `json:"values"`
	Histograms []point         `json:"histograms"`
}

// flatten converts a response to one object per sample. Errors do not quote the response.
func flatten(body []byte) (r queryResult, err error) {
	var response struct {
		Status, ErrorType, Error string
		Warnings                 []string
		Data                     struct {
			ResultType string
			Result     resultList
		}
	}
	if err := json.Unmarshal(body, &response); err != nil {
		return r, errNotAResult
	}
	kind := response.Data.ResultType
	if response.Status == "error" {
		return queryResult{failure: response.ErrorType + ": " + response.Error}, nil
	} else if response.Status != "success" || kind == "" {
		return r, errNotAResult
	}
	f := flattener{text: kind == "string", out: make([]byte, 0, len(body)+len(body)/2)}
	for _, s := range response.Data.Result {
		if err := f.addSeries(s); err != nil {
			return r, err
		}
	}
	return queryResult{samples: f.out, warnings: strings.Join(response.Warnings, "; ")}, nil
}

// resultList is the result of a query. A scalar or string becomes one series without labels.
type resultList []series

// UnmarshalJSON implements json.Unmarshaler.
func (l *resultList) UnmarshalJSON(text []byte) error {
	if first := bytes.TrimLeft(text[1:], " \t\r\n"); text[0] != '[' || first[0] == '{' || first[0] == ']' {
		return json.Unmarshal(text, (*[]series)(l))
	}
	*l = make(resultList, 1)
	return (*l)[0].Value.UnmarshalJSON(text)
}

type flattener struct {
	text bool // values are strings
	out  []byte
	// stamp is the RFC 3339 form of the time of the last sample.
	stamp     []byte
	stampedAt int64
}

func (f *flattener) addSeries(s series) error {
	labels, err := labelMembers(s.Metric)
	if err != nil {
		return err
	}
	before := len(f.out)
	for _, points := range [][]point{{s.Value, s.Histogram}, s.Values, s.Histograms} {
		for _, p := range points {
			if p.value != nil {
				err = errors.Join(err, f.add(labels, p))
			}
			if len(f.out) > maxSampleBytes {
				return fmt.Errorf("its samples have more than %d bytes; select fewer series or a shorter range", maxSampleBytes)
			} else if err != nil {
				return errNotAResult
			}
		}
	}
	if len(f.out) == before && s.Values == nil {
		return errNotAResult
	}
	return nil
}

func (f *flattener) add(labels []byte, p point) error {
	at := int64(math.Round(p.seconds*1000)) * int64(time.Millisecond)
	if f.stamp == nil || at != f.stampedAt {
		f.stamp, f.stampedAt = time.Unix(0, at).UTC().AppendFormat(f.stamp[:0], time.RFC3339Nano), at
	}
	out := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(f.out, uint64(at)), 0)
	start := len(out)
	if p.value[0] != '"' {
		f.out = out
		return nil
	}
	if out = append(append(out, '{'), labels...); len(labels) > 0 {
		out = append(out, ',')
	}
	out = append(out, `"value":`...)
	switch number, err := strconv.ParseFloat(string(p.value[1:len(p.value)-1]), 64); {
	case f.text:
		out = append(out, p.value...)
	case err != nil:
		return err
	case math.IsNaN(number) || math.IsInf(number, 0): // JSON has neither
		out = append(out, "null"...)
	default:
		out = strconv.AppendFloat(out, number, 'f', -1, 64)
	}
	f.out = append(append(append(out, `,"timestamp":"`...), f.stamp...), `"}`...)
	binary.LittleEndian.PutUint32(f.out[start-4:], uint32(len(f.out)-start))
	return nil
}

// labelMembers returns the members of an object of labels, without the braces. Labels named value or
// timestamp get the prefix exported_, as Prometheus does when the labels of a scrape collide.
func labelMembers(object []byte) ([]byte, error) {
	if len(object) == 0 || string(object) == "null" {
		return nil, nil
	} else if object[0] != '{' {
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
