// SPDX-License-Identifier: Apache-2.0

// Package exactlyonce tests MODE EXACTLY ONCE with the FILE sink, on one node and on three.
package exactlyonce
