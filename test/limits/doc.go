// SPDX-License-Identifier: Apache-2.0

// Package limits holds docs/reference/limits.md to the code, and tries limits at their value and one beyond on a node with a memory cap.
// With -v it tells how long each answer took; NERVIX_SOAK=1 adds those that take long to reach.
package limits
