// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
)

// missingFielder is a codec.LayoutDecoder that knows which fields its layout cannot supply.
type missingFielder interface {
	// MissingFields returns the optional fields that are null in every row of the selected layout.
	MissingFields() []string
}

// reportMissingFields lists the fields that the decoder's layout lacks as unread input. Each is logged
// once, however many files or epochs lack it. Those that directories supply are not missing.
func (g *group) reportMissingFields(decoder codec.Decoder, supplied []directoryField) {
	d, ok := decoder.(missingFielder)
	if !ok || g.i.lane == nil { // a Replayer or Reader has no lane
		return
	}
	const reason = "the header or writer's schema of some input lacks it, so it is null there; check its spelling"
	for _, name := range d.MissingFields() {
		isSupplied := func(f directoryField) bool { return strings.EqualFold(strings.TrimPrefix(name, "field "), f.Key) }
		if slices.ContainsFunc(supplied, isSupplied) {
			continue
		}
		g.i.reportUnread(name, reason)
	}
}
