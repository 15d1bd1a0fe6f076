// SPDX-License-Identifier: Apache-2.0

package fault

// Codes of plugins and connectors, and of the Arrow messages they and other outsiders send (host/arrowipc).
const (
	ArrowInvalid     Code = "arrow.invalid"
	ArrowUnsupported Code = "arrow.unsupported"

	PluginExited     Code = "plugin.exited"
	PluginUnknown    Code = "plugin.unknown"
	PluginDescriptor Code = "plugin.descriptor"
	PluginProtocol   Code = "plugin.protocol"
	PluginStart      Code = "plugin.start"
	PluginChecksum   Code = "plugin.checksum"
	PluginHung       Code = "plugin.hung"
	PluginViolation  Code = "plugin.violation"
	PluginRefused    Code = "plugin.refused"
	PluginOption     Code = "plugin.option"
	PluginStopped    Code = "plugin.stopped"
)

// pluginCodes is the part of the catalogue that belongs to plugins, connectors and arrowipc.
func pluginCodes() []Entry {
	return []Entry{
		{ArrowInvalid, ClassExternal, RetryNever, "A received Arrow IPC message is corrupt or does not match its schema.",
			"the sender has a bug or uses another protocol version; see its log"},
		{ArrowUnsupported, ClassExternal, RetryNever, "An Arrow IPC message uses a feature that Nervix does not accept.",
			"send plain columns: no dictionary, compression, union, map or view"},
		{PluginExited, ClassExternal, RetryAfterBackoff, "A connector process exited.",
			"see the log lines of the connector"},
		{PluginUnknown, ClassUser, RetryNever, "No connector of this kind is installed.",
			"put <kind> and <kind>.json into the connectors directory of the node"},
		{PluginDescriptor, ClassUser, RetryNever, "A connector's descriptor is invalid or does not match its binary.",
			"rebuild the connector; <binary> --descriptor prints the file"},
		{PluginProtocol, ClassUser, RetryNever, "A connector uses an unsupported plugin protocol version.",
			"install a connector that was built for this version"},
		{PluginStart, ClassExternal, RetryAfterBackoff, "A connector process could not be started.",
			"see the log lines of the connector"},
		{PluginChecksum, ClassUser, RetryNever, "A connector binary does not match the checksum in its descriptor.",
			"install binary and descriptor together"},
		{PluginHung, ClassExternal, RetryAfterBackoff, "A connector timed out and was killed.",
			"see the log lines of the connector"},
		{PluginViolation, ClassExternal, RetryAfterBackoff,
			"A connector violated the data protocol and was disconnected.",
			"the connector is broken or was built for another version"},
		{PluginRefused, ClassExternal, RetryNever, "A connector could not open a source or sink.", ""},
		{PluginOption, ClassUser, RetryNever, "A CONFIG value or option does not match the connector's descriptor.", ""},
		{PluginStopped, ClassCapacity, RetryNever, "The connector host is being stopped.", ""},
	}
}
