// SPDX-License-Identifier: Apache-2.0

package fault

// Codes of host/state.
const (
	StateFailed      Code = "state.failed"
	StateStale       Code = "state.stale"
	StateClosed      Code = "state.closed"
	StateMisuse      Code = "state.misuse"
	StateDiskFull    Code = "state.disk_full"
	StateUnreadable  Code = "state.unreadable"
	StateReplication Code = "state.replication"
	StateNotOwner    Code = "state.not_owner"
)

// stateCodes is the part of the catalogue that belongs to host/state.
func stateCodes() []Entry {
	return []Entry{
		{StateFailed, ClassExternal, RetryNever, "The durable store failed and stays failed until restart.", "check the disk, then restart"},
		{StateDiskFull, ClassExternal, RetryAfterBackoff, "A checkpoint was refused because the disk is nearly full.", "free space, or RESET or DROP a WASM processor"},
		{StateUnreadable, ClassExternal, RetryAfterBackoff, "The checkpoint of a branch cannot be read.", "check the disk; restore the data folder, or RESET the branch"},
		{StateReplication, ClassExternal, RetryAfterBackoff, "A replica has not stored a position or a checkpoint.", "look at that node and its disk; SHOW CLUSTER STATUS names the replicas"},
		{StateNotOwner, ClassExternal, RetryAfterBackoff, "State was refused because its domain has another owner.", "none: the rows are read again there"},
		{StateStale, ClassInternal, RetryNever, "A write was refused because the store holds a newer one.", ""},
		{StateClosed, ClassInternal, RetryNever, "The durable store is closed.", ""},
		{StateMisuse, ClassInternal, RetryNever, "The durable store was given a value outside its limits.", "report this as a defect"},
	}
}
