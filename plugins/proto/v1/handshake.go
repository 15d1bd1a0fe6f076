// SPDX-License-Identifier: Apache-2.0

package pluginv1

// Version is the number this protocol has in the handshake and in descriptors.
const Version = 1

// File descriptors a connector process inherits beside the standard ones.
const (
	DataFD  = 3 // stream socket of plugins/wire
	GuardFD = 4 // read end of a pipe that closes when the host is gone
)

// The keys with which a JSON log record of a connector names its source or sink.
const (
	SourceLogKey = "source_name"
	SinkLogKey   = "sink_name"
)

// The variable CookieVariable has the value Cookie if a host has started the connector. It is no secret.
const (
	CookieVariable = "NERVIX_CONNECTOR"
	Cookie         = "2f3c8f0e-connector"
)

// SocketDirectoryVariable names the directory for the connector's control socket. The host removes it.
const SocketDirectoryVariable = "PLUGIN_UNIX_SOCKET_DIR"

// AttachSuffix follows the kind in the name of the socket on which a connector that was started by hand
// waits for a host. The socket is in the connector directory.
const AttachSuffix = ".sock"
