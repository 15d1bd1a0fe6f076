// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

const groupTagPrefix = "\x00group="

// GroupTag returns the suffix of a stored partition name which says that the position is a copy of the given
// consumer group's offset. It is part of the stored format. Connectors never see it.
func GroupTag(group string) string {
	sum := sha256.Sum256([]byte(group))
	return groupTagPrefix + hex.EncodeToString(sum[:8])
}

// CutGroupTag splits a stored partition name into the source's name for it and a GroupTag, which may be empty.
func CutGroupTag(stored string) (name, tag string) {
	name, _, _ = strings.Cut(stored, groupTagPrefix)
	return name, stored[len(name):]
}
