// SPDX-License-Identifier: Apache-2.0

// Command sessions is a guest: the clicks of a branch within two seconds of the first become one row, which stands for all of them.
package main

import guest "github.com/nervix-go/nervix/wasm/guest/go"

func init() { guest.Register(&sessions{}) }

func main() {}

const user, at = 0, 2 // columns of the input

type sessions struct {
	guest.Base
	to     *guest.Schema
	clicks guest.Held
	timer  guest.Timeout
}

func (s *sessions) Create(_ *guest.Call, init *guest.Init) (err error) {
	if err = init.RequireInput("user STRING, page STRING OPTIONAL, at DATETIME"); err == nil {
		s.to, err = init.RequireOutput("sessions", "user STRING, clicks I64, last DATETIME")
	}
	return err
}

func (s *sessions) ProcessBatch(c *guest.Call, b *guest.Batch) error {
	if s.clicks.Len() == 0 {
		s.timer = c.After(2 * guest.Second)
	}
	for row := range b.Rows() {
		s.clicks.Hold(b.Entry(row))
	}
	return nil
}

func (s *sessions) OnTimeout(c *guest.Call, t guest.Timeout) error {
	if t != s.timer {
		return nil
	}
	return s.Flush(c)
}

func (s *sessions) Flush(c *guest.Call) error {
	n := s.clicks.Len()
	if n == 0 {
		return nil
	}
	out := c.Output()
	count := out.Generate(s.to, "clicks")
	route := out.Route(s.to).FromInput(user).FromGenerated(count).FromInput(at)
	route.Carry(s.clicks.Merged(n - 1)) // user and time are those of the last click
	count.Int64(int64(n))
	s.clicks.Clear()
	return c.Emit(out)
}
