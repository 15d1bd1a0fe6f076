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

// reportMissingFields passes the fields that the decoder's layout lacks to g.reportMissing, if that is
// set. An ingestor lists them as unread input, and logs each once, however many files or epochs lack
// it. Those that directories supply are not missing.
func (g *group) reportMissingFields(decoder codec.Decoder, supplied []directoryField) {
	d, ok := decoder.(missingFielder)
	if !ok {
		return
	}
	const reason = "the CSV header or Avro schema of some input lacks it, so it is null there; check its spelling"
	var missing []string
	for _, name := range d.MissingFields() {
		field := strings.TrimPrefix(name, "field ")
		isSupplied := func(f directoryField) bool { return strings.EqualFold(field, f.Key) }
		switch {
		case slices.ContainsFunc(supplied, isSupplied):
		case g.reportMissing != nil:
			missing = append(missing, field)
		case g.i.lane != nil: // a Replayer has no lane
			g.i.reportUnread(name, reason)
		}
	}
	if len(missing) > 0 {
		g.reportMissing(missing, reason)
	}
}
