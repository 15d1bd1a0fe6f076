// SPDX-License-Identifier: Apache-2.0

package fault

// Codes of cmd/nervix, which the client libraries share. A client tells them; no node does.
const (
	CLIApply           Code = "cli.apply"
	CLIAtomic          Code = "cli.atomic"
	CLICancelled       Code = "cli.cancelled"
	CLINotApplied      Code = "cli.not_applied"
	CLIRejected        Code = "cli.rejected"
	CLIReplyTooLarge   Code = "cli.reply_too_large"
	CLITransactionLost Code = "cli.transaction_lost"
	CLIUnreachable     Code = "cli.unreachable"
)

// cliCodes is the part of the catalogue that belongs to cmd/nervix.
func cliCodes() []Entry {
	return []Entry{
		{CLIApply, ClassUser, RetryNever, "A file given to apply contains a statement that is not declarative.",
			"declare each object once with CREATE; use --prune to drop objects, and nervix -f to run other statements"},
		{CLIAtomic, ClassUser, RetryNever, "The statement is not allowed in a script run with --atomic.",
			"remove the statement, or run the script without --atomic"},
		{CLICancelled, ClassUser, RetrySame,
			"The command was cancelled before the node accepted it and had no effect.", ""},
		{CLINotApplied, ClassUser, RetryNever, "The transaction of the statement did not take effect.",
			"fix the other errors, then run the whole script again"},
		{CLIRejected, ClassCapacity, RetryAfterBackoff, "The node rejected the request.",
			"retry later, or make the statement smaller"},
		{CLIReplyTooLarge, ClassExternal, RetryNever, "The response exceeds the frame size limit.",
			"request less data; check the current state before retrying a change"},
		{CLITransactionLost, ClassExternal, RetryNever,
			"The session that held the open transaction is gone; the statement was not sent.",
			"run the transaction again from its BEGIN"},
		{CLIUnreachable, ClassExternal, RetryAfterBackoff, "No node could be reached.",
			"check that the node is running and that the context file is from its latest start"},
	}
}
