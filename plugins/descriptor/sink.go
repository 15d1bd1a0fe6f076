// SPDX-License-Identifier: Apache-2.0

package descriptor

// The keys of sinks whose meaning the host knows.
const (
	// CommitEach, an option of TypeDuration, is the longest domain time for which an sdk.Stager keeps
	// payloads staged.
	CommitEach = "commit_each"
	// CommitMaxSize, an option of TypeUint, is the number of staged bytes that triggers a commit
	// before CommitEach has passed.
	CommitMaxSize = "commit_max_size"
	// TimeoutMS, a client key of TypeUint, bounds one request in milliseconds. The host gives an attempt
	// at least that long.
	TimeoutMS = "timeout_ms"
)

// Nulled starts the reason of a rejection that is none: the sink has written the row, but with null for a value
// that its column cannot hold. The rest of the reason names the column. The host marks the emitter as incomplete.
const Nulled = "written with null: "

// Doubtful also starts the reason of a row that the sink has written. The rest of the reason says why the
// destination may now lack rows or have some twice. The host marks the emitter as incomplete.
const Doubtful = "written with doubt: "

// Deferred is the reason with which a sink rejects a change that it has stored in a table nervix_pending,
// and will write by itself. An emitter that keeps pending changes shows and retries such a change. For any
// other emitter it counts as delivered.
const Deferred = "duplicate key: the row waits in nervix_pending until another row gives up a unique value"

// CopiesOption is set by the host for a sink with Traits.PendingCopies whose emitter retries rejected
// changes. It is a JSON array of the tables to which the emitters of the same client apply changes,
// including its own. The sink rejects a delete that would cascade to a row of one of them.
const CopiesOption = "copies"
