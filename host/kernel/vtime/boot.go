// SPDX-License-Identifier: Apache-2.0

package vtime

import "time"

// Boot is nanoseconds since the machine started, suspensions included. All processes of a machine read the same, so a deadline of this class
// can be handed to a connector; on another machine it means nothing. The zero value is before every reading.
type Boot struct{ bootNS int64 }

// BootFromNS is for the reader of the OS clock, the connector protocol and tests.
func BootFromNS(ns int64) Boot { return Boot{ns} }

// NS is the value for the connector protocol.
func (b Boot) NS() int64 { return b.bootNS }

// Before orders readings.
func (b Boot) Before(o Boot) bool { return b.bootNS < o.bootNS }

// Add moves a deadline; it saturates as Mono.Add does.
func (b Boot) Add(d time.Duration) Boot { return Boot{Mono{b.bootNS}.Add(d).monoNS} }

// Sub is the physical time that passed from o to b.
func (b Boot) Sub(o Boot) time.Duration { return time.Duration(b.bootNS - o.bootNS) }
