// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire/gen/sessionfb"
)

// FeatureWarnings in a greeting means that the node accepts AcceptsWarnings in CommandRequest and RowsOpen.
// It sends warnings only if that is set, because older clients reject members that they do not know.
const FeatureWarnings = "warnings"

// RowsWarnings replaces the warnings of a subscription. It uses no credit.
type RowsWarnings struct{ Warnings []fault.Warning }

func (RowsWarnings) rowsServerBody() {}

// Waiting reports why a command has no reply yet, or why a row stream is not open yet.
// It needs AcceptsWarnings.
type Waiting struct{ Cause string }

func (Waiting) serverBody()     {}
func (Waiting) rowsServerBody() {}

func packWarnings(list []fault.Warning) []*sessionfb.WarningT {
	return packed(list, func(w fault.Warning) *sessionfb.WarningT {
		return &sessionfb.WarningT{Code: string(w.Code), Relation: clean(w.Relation), Message: clean(w.Message)}
	})
}

func unpackWarnings(list []*sessionfb.WarningT) []fault.Warning { return packed(list, unpackWarning) }

func unpackWarning(t *sessionfb.WarningT) fault.Warning {
	return fault.Warning{Code: fault.Code(t.Code), Relation: t.Relation, Message: t.Message}
}

func readWarning(x *sessionfb.Warning) fault.Warning { return unpackWarning(x.UnPack()) }
