// SPDX-License-Identifier: Apache-2.0

package ast

// Policy says what happens to an error.
type Policy uint8

// The policies. PolicySendTo and PolicyWarn apply to message errors only.
const (
	PolicyIgnore Policy = iota
	PolicyLog
	PolicySendTo
	PolicyWarn
)

// String returns the policy's keywords.
func (p Policy) String() string { return [...]string{"IGNORE", "LOG", "SEND TO", "WARN"}[p] }

// MessagePolicy is `ON MESSAGE ERROR (WARN | IGNORE | LOG | SEND TO To SET Set)`. To and Set are
// empty unless Policy is PolicySendTo.
type MessagePolicy struct {
	Node
	Policy  Policy
	To      Ident
	Set     []Assignment
	Omitted bool
}

func (m MessagePolicy) references() []Reference {
	if m.Policy != PolicySendTo {
		return nil
	}
	return []Reference{WritesErrors.relay(m.To)}
}

// GeneralPolicy is `ON GENERAL ERROR (IGNORE | LOG)`.
type GeneralPolicy struct {
	Node
	Policy  Policy
	Omitted bool
}

// Retry is `RETRY POLICY BACKOFF Backoff MAX Max`. It is zero if omitted.
type Retry struct {
	Node
	Backoff Duration
	Max     Duration
}

// AckTail is `ACK TIMEOUT Timeout` followed by a retry policy. Each is zero if omitted.
type AckTail struct {
	Node
	Timeout Duration
	Retry   Retry
}
