// SPDX-License-Identifier: Apache-2.0

// Package repair damages the stored state of real nodes, and checks that it is replaced or reported.
package repair
