// SPDX-License-Identifier: Apache-2.0

//go:build !poison

package engine

// loans lends guest memory itself; a build with the poison tag lends copies.
type loans struct{}

func (loans) lend(data []byte) []byte { return data }

func (loans) settle() {}
