// SPDX-License-Identifier: Apache-2.0

//go:build !linux || race

package postgres

import "net"

// withRawCalls returns the socket unchanged in this build.
func withRawCalls(socket net.Conn) net.Conn { return socket }
