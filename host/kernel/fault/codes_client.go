// SPDX-License-Identifier: Apache-2.0

package fault

// Codes that only the Go client and the C library tell.
const (
	SessionAddress           Code = "session.address"
	SessionTLS               Code = "session.tls"
	SessionClosed            Code = "session.closed"
	SessionRequestInvalid    Code = "session.request_invalid"
	SessionClocksUnsupported Code = "session.clocks_unsupported"
	SessionDetaching         Code = "session.clock_detaching"
	ClockNoTick              Code = "clock.no_tick"
	ArgumentInvalid          Code = "argument.invalid"
	SettingUnknown           Code = "setting.unknown"
	SettingInvalid           Code = "setting.invalid"
	LibraryForked            Code = "library.forked"
	LibraryInternal          Code = "library.internal"
	LibraryMemory            Code = "library.memory"
	LibraryDescriptors       Code = "library.descriptors"
)

// clientCodes is the part of the catalogue that belongs to client and capi.
func clientCodes() []Entry {
	return []Entry{
		{SessionAddress, ClassUser, RetryNever, "A server address cannot be read.", "write it as nervix://host:port"},
		{SessionTLS, ClassUser, RetryNever, "One side refused the certificate of the other.", "use the certificate authority of this node, which the context.json in its data folder holds, and a host name of its certificate"},
		{SessionClosed, ClassUser, RetryNever, "The program has ended the session.", "open another one"},
		{SessionRequestInvalid, ClassUser, RetryNever, "The request cannot be sent or taken as it is.", "mend what the message names; a statement has to fit a frame, 4 MiB by default"},
		{SessionClocksUnsupported, ClassUser, RetryNever, "The node does not let clocks be followed.", "upgrade the node"},
		{SessionDetaching, ClassExternal, RetrySame, "The call ended before the node answered a detach, which goes on.", "the detach goes on; repeat the call to wait for it: session.clock_not_attached then means that it is done"},
		{ClockNoTick, ClassCapacity, RetryAfterBackoff, "No tick of this generation is known.", "ask for the clock again after the next tick"},
		{ArgumentInvalid, ClassUser, RetryNever, "An argument of a C function cannot be used.", "mend the call; nervix.h says what it takes"},
		{SettingUnknown, ClassUser, RetryNever, "There is no setting of this name.", "settings are key, value, key, value, NULL"},
		{SettingInvalid, ClassUser, RetryNever, "The value of a setting cannot be used.", "settings are key, value, key, value, NULL"},
		{LibraryForked, ClassUser, RetryNever, "A forked child cannot use the C library.", "call exec in the child, or load the library after the fork"},
		{LibraryInternal, ClassInternal, RetryNever, "The C library met a defect of its own.", "restart the process, and report the stack on standard error"},
		{LibraryMemory, ClassCapacity, RetryAfterBackoff, "The C library got no memory for an object.", "release objects that are no longer needed"},
		{LibraryDescriptors, ClassCapacity, RetryAfterBackoff, "The process has no file descriptors left for a session.", "close some, or raise the limit (ulimit -n)"},
	}
}
