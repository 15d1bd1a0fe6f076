// SPDX-License-Identifier: Apache-2.0

// Package consistency tests that queries and sinks of views see only values that were true for some
// prefix of the input, also under faults, and that a view which cannot advance reports that.
package consistency
