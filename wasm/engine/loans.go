// SPDX-License-Identifier: Apache-2.0

//go:build !invariants

package engine

// loans lends guest memory itself; the invariants build lends copies.
type loans struct{}

func (loans) lend(data []byte) []byte { return data }

func (loans) settle() {}
