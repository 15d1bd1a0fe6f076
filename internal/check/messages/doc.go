// SPDX-License-Identifier: Apache-2.0

// Package messages tests that programs do not decide by the text of a message, because rewording
// it would then change their behavior. Use a code, a fault.Cause or a field instead.
//
// The check finds searches and comparisons in the result of an Error method, in fields such as
// Message, Detail and Reason, and in the text of an outcome. It does not follow variables. Files named
// released.go read the formats of earlier releases and are exempt. testdata/allowed.txt lists the other
// exceptions with their counts and reasons.
package messages
