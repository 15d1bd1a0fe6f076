// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// sink appends the Arrow type and the text of the value "v" of each row to a file.
type sink struct {
	file   *os.File
	column int
}

func (s *sink) Open(_ context.Context, r sdk.SinkRequest) (err error) {
	s.column = r.ValueIndex("v")
	s.file, err = os.OpenFile(r.Options["file"], os.O_APPEND|os.O_WRONLY, 0)
	return err
}

func (s *sink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	values := p.Value(s.column)
	for i := range p.Len() {
		if _, err := fmt.Fprintln(s.file, values.DataType().Name(), values.ValueStr(i)); err != nil {
			return err
		}
	}
	a.AllDelivered(p)
	return nil
}

func (s *sink) Close() error { return s.file.Close() }
