// SPDX-License-Identifier: Apache-2.0

// Package astutil compares, copies and inspects the syntax trees of single definitions. It needs no
// catalog, and every other package of host/model may import it.
package astutil
