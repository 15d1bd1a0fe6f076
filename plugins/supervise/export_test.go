// SPDX-License-Identifier: Apache-2.0

package supervise

import "time"

// QuickPings makes a host notice a hanging connector within moments.
func QuickPings(o Options) Options {
	o.pingEvery, o.pingTimeout = 50*time.Millisecond, 2*time.Second
	return o
}

// LongGrace makes a host wait for the orderly end of a connector however slow the machine is.
func LongGrace(o Options) Options {
	o.stopGrace = time.Minute
	return o
}

// EndlessStart makes a host wait for a handshake longer than any test lasts, so that only Close can end a start.
func EndlessStart(o Options) Options {
	o.startTimeout = time.Hour
	return o
}

// ShortStart makes a host give up on a handshake within moments.
func ShortStart(o Options) Options {
	o.startTimeout = 300 * time.Millisecond
	return o
}

// PatientPings makes a host look after a connector often, without taking a slow one for hung.
func PatientPings(o Options) Options {
	o.pingEvery, o.pingTimeout = 50*time.Millisecond, time.Minute
	return o
}

// QuickIdle makes a host stop an unused process within moments.
func QuickIdle(o Options) Options {
	o.idleTimeout = 20 * time.Millisecond
	return o
}

// LongDump makes a host wait for the stacks of a connector however slow the machine is.
func LongDump(o Options) Options {
	o.dumpGrace = time.Minute
	return o
}

// FailingPings makes a host take every connector that it pings for hung.
func FailingPings(o Options) Options {
	o.pingEvery, o.pingTimeout = time.Microsecond, time.Nanosecond
	return o
}
