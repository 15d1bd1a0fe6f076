// SPDX-License-Identifier: Apache-2.0

package fault

// Codes of host/node/wasmproc.
const (
	WasmNacked     Code = "wasm.nacked"
	WasmReset      Code = "wasm.reset"
	WasmCheckpoint Code = "wasm.checkpoint"
	WasmEvicted    Code = "wasm.evicted"
	WasmReplaced   Code = "wasm.replaced"
	WasmPause      Code = "wasm.pause"
	WasmScope      Code = "wasm.reset_scope"
	WasmBranch     Code = "wasm.branch_unknown"
	WasmOutput     Code = "wasm.output"
)

// wasmProcessorCodes is the part of the catalogue that belongs to host/node/wasmproc.
func wasmProcessorCodes() []Entry {
	return []Entry{
		{WasmNacked, ClassExternal, RetrySame, "A guest acknowledged an input negatively.", "the cause holds the guest's own reason"},
		{WasmReset, ClassCapacity, RetryAfterBackoff, "The state of a guest could not be reset.", "the state is as it was; mend the cause and ask again"},
		{WasmCheckpoint, ClassInternal, RetryAfterBackoff, "A checkpoint of guest state did not become durable.", "the branch goes on from its last checkpoint; see the cause"},
		{WasmEvicted, ClassCapacity, RetrySame, "The branch ended while its guest still held the input.", "raise TTL or MAX INSTANCES of the branch, or let the guest hold input for a shorter time"},
		{WasmReplaced, ClassCapacity, RetrySame, "The instance was replaced while it still held the input.", "emit or decide every held row in nervix_flush"},
		{WasmPause, ClassCapacity, RetryAfterBackoff, "The processor did not come to a stop in time; nothing was changed.", "look for a sink behind it that takes nothing, or STOP the domain for the change"},
		{WasmScope, ClassUser, RetryNever, "The scope of a reset does not fit the processor.", "FOR UNBRANCHED resets an unbranched processor, FOR ALL BRANCHES and FOR BRANCH VALUES a branched one"},
		{WasmBranch, ClassUser, RetryNever, "The branch is not live and has no checkpoint.", "check the key values; a branch that never had a row has nothing to reset"},
		{WasmOutput, ClassExternal, RetryNever, "A guest emitted more than one callback may.", "emit less in one callback, for instance by asking for a timeout and going on there"},
	}
}
