// SPDX-License-Identifier: Apache-2.0

// Package traits tests that the host decides by the traits of a connector, and never by its kind. Only the
// short forms of the syntax may import the descriptors of the bundled connectors, or name their types.
package traits
