// SPDX-License-Identifier: Apache-2.0

package types

// MaxPayload is the most bytes of text that one row may be given or be written as. No frame to a connector holds more.
const MaxPayload = 64 << 20

// BeyondMaxPayload ends a message about a row that passes MaxPayload.
const BeyondMaxPayload = "longer than the payload limit of 64 MiB; shorten it, for example with substr"
