// SPDX-License-Identifier: Apache-2.0

package fault

// Codes of host/peer, host/link.
const (
	LinkUnreachable Code = "link.unreachable"
	LinkRefused     Code = "link.refused"
	LinkBroken      Code = "link.broken"
	LinkTooLarge    Code = "link.too_large"
)

// linkCodes is the part of the catalogue that belongs to host/peer, host/link.
func linkCodes() []Entry {
	return []Entry{
		{LinkUnreachable, ClassExternal, RetryAfterBackoff, "Another node cannot be reached; nothing was sent.", "look at `links` in SHOW CLUSTER STATUS"},
		{LinkRefused, ClassExternal, RetryAfterBackoff, "Two nodes do not accept each other.", "look at `links` in SHOW CLUSTER STATUS"},
		{LinkBroken, ClassExternal, RetryAfterBackoff, "An exchange with another node broke off; it may have had its effect.", ""},
		{LinkTooLarge, ClassCapacity, RetryNever, "A message between nodes is above the limit of its operation.", ""},
	}
}
