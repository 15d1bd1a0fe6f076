// SPDX-License-Identifier: Apache-2.0

package textstream

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Describe implements sdk.Connector.Describe for files or objects in the format "avro", "json" or
// "csv". names lists at least one, from the oldest to the newest. It returns the Avro schema of the
// last, or else samples of the last few. open gets an index in names.
func Describe(format string, names []string, open func(int) (io.ReadCloser, error)) (descriptor.Catalog, error) {
	var found descriptor.Catalog
	count := 1
	if format == "json" || format == "csv" {
		count = min(len(names), descriptor.SampleFiles)
	}
	for i := len(names) - count; i < len(names); i++ {
		file, err := open(i)
		if err != nil {
			return found, err
		}
		sample := descriptor.Sample{Name: names[i]}
		switch format {
		case "json":
			sample.Payloads, err = sampleJSON(file, descriptor.SampleBytes/count)
			found.Samples = append(found.Samples, sample)
		case "csv":
			sample.Payloads, err = sampleCSV(file, descriptor.SampleBytes/count)
			found.Samples = append(found.Samples, sample)
		default:
			found.Tables = make([]descriptor.SourceTable, 1)
			found.Tables[0].Layout, err = AvroSchema(file)
		}
		_ = file.Close()
		if err != nil {
			return found, fmt.Errorf("%s: %w", names[i], err)
		}
	}
	return found, nil
}

// maxSampledRecord keeps the samples of all files within one reply. Longer records are left out.
const maxSampledRecord = 2 << 20

// sampleJSON returns the first records of a stream, which have about limit bytes.
func sampleJSON(r io.Reader, limit int) (payloads [][]byte, _ error) {
	scanner := NewScanner(r, framing.Splitter{Kind: framing.JSONObjects, Limit: max(limit, maxSampledRecord)})
	for {
		records, err := scanner.Scan()
		for _, record := range records {
			if len(record.Text) > 0 && limit > 0 {
				payloads = append(payloads, record.Text)
				limit -= len(record.Text)
			}
		}
		if limit <= 0 || errors.Is(err, io.EOF) {
			return payloads, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// sampleCSV returns the whole lines among the first limit bytes of a stream's text.
func sampleCSV(r io.Reader, limit int) ([][]byte, error) {
	text, err := io.ReadAll(io.LimitReader(NewReaderFor(r, new(framing.CSV).Kind()), int64(limit)))
	if len(text) == limit {
		text = text[:bytes.LastIndexByte(text, '\n')+1]
	}
	return [][]byte{text}, err
}
