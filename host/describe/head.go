// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Placement describes where an operator or relay runs.
type Placement struct {
	// Owner is the node name of the primary owner, empty when it is not scheduled.
	Owner string
	// Replicas are the names of the state replicas.
	Replicas []string
	// Shard and the name of its preferred owner are shown if the latter is not empty.
	Shard          ident.Shard
	PreferredOwner string
}

// head is the common head of DESCRIBE.
func head(ref ident.Ref, at Placement) section {
	lines := section{
		{kindWord(ref.Kind), string(ref.Name)},
		{"kind", ref.Kind.String()},
		{"owner", optional(at.Owner)},
		{"replicas", replicas(at)},
	}
	if at.PreferredOwner != "" {
		lines = append(lines, pair{"shard", uint64(at.Shard)}, pair{"preferred owner", at.PreferredOwner})
	}
	return lines
}

// replicas is nil when there are none, so that both forms say `not available` instead of an empty list.
func replicas(at Placement) any {
	if len(at.Replicas) == 0 {
		return nil
	}
	return words(at.Replicas)
}

// kindWord is the kind in lower case, for example `wasm processor`.
func kindWord(kind ident.Kind) string { return strings.ToLower(kind.String()) }
