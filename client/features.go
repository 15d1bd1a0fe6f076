// SPDX-License-Identifier: Apache-2.0

package client

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// A requirement is a feature without which a request must not be sent. The zero value is none.
type requirement struct {
	feature string
	// purpose completes "too old for".
	purpose string
}

var (
	needsParameterTypes = requirement{wire.FeatureParameterTypes, "typed parameters"}
	needsReturning      = requirement{wire.FeatureTypedSQL, "typed rows of RETURNING"}
	needsAppender       = requirement{wire.FeatureTypedSQL, "appenders"}
	needsIsolation      = requirement{wire.FeatureTypedSQL, "transaction objects"}
)

// check fails if the node of a session lacks the feature.
func (r requirement) check(s *session) *Error {
	if r.feature == "" || slices.Contains(s.node.Features, r.feature) {
		return nil
	}
	failed := failure(ErrRefused, "node "+s.node.Node+" is too old for "+r.purpose, nil)
	failed.Hint = "upgrade the node"
	return failed.coded(fault.SessionRowsUnsupported)
}
