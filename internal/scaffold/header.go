// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"slices"
)

// cellKind is what a field looks like. The kinds after textCell are values.
type cellKind int

const (
	emptyCell cellKind = iota
	textCell
	numberCell // or a boolean
	dateCell   // or a month or a time of day
	cellKinds
)

var (
	periodCell = lazyRegexp(`^(?:[0-9]{1,4}(?:[-/:]|\.[0-9]{1,2}\.)[0-9.:/ TZ+-]*|(?:0[1-9]|1[0-2])\.20[0-9]{2})$`)
	// compactDate matches 202601 and 20260131.
	compactDate = lazyRegexp(`^20[0-9]{2}(?:0[1-9]|1[0-2])(?:[0-3][0-9])?$`)
	// commonName matches usual column names. The second group cannot follow a space, because values such
	// as "Mexico City" end in those words.
	commonName = lazyRegexp(`(?i)(?:(?:^|[ _])(?:id|key|\w*name|title|type|code|e-?mail|status|category|` +
		`description|text|value|label|user|product|amount|quantity|date)|` +
		`(?:^|_)(?:city|country|region|state|store|department|item|customer|account|price|month|year))$`)
)

func kindOf(cell []byte) cellKind {
	cell = bytes.TrimSpace(cell)
	switch {
	case len(cell) == 0, slices.Contains(nullMarkers, string(cell)):
		return emptyCell
	case periodCell().Match(cell), compactDate().Match(cell), datePattern().Match(cell):
		return dateCell
	case valueCell().Match(cell), quantity().Match(cell), amountPattern().Match(cell):
		return numberCell
	}
	return textCell
}

// comparison counts how the cells of a row relate to the columns below them.
type comparison struct {
	labels  int // text above values
	periods int // dates above anything else
	alike   int // values above values of their kind
	years   int // those of alike that are years above years
	dates   int // those of alike that are dates above dates
	// periodsAboveText counts those of periods whose column has no numbers.
	periodsAboveText int
	// labelsFirst reports that the first column is among labels, and that its cell has no digit.
	labelsFirst bool
	// named reports that some cell is a usual column name.
	named bool
	// title reports that the next row is more likely to be the header.
	title bool
}

// isHeader reports whether a row that has numbers or dates names the columns anyway.
func (c comparison) isHeader() bool {
	// In "Ann,2026-01-31" above "Bob,never", the date is the only value that is known.
	loneDate := c.labels == 0 && c.periods == 1 && c.periodsAboveText == 1
	if c.title || !c.named && (c.dates > 0 || loneDate) {
		return false
	}
	return c.labelsFirst || c.labels+c.periods > c.alike
}

// compare compares rows[at] with the rows below it.
func (t *table) compare(rows []cells, at int) comparison {
	c := t.compareColumns(rows, at)
	next := at + 1
	for next < len(rows) && rows[next] == nil {
		next++
	}
	if next < len(rows) && t.fits(rows[next]) && rows[next].names() {
		c.title = next > at+1 || t.compareColumns(rows, next).labels > 0
	}
	return c
}

func (t *table) compareColumns(rows []cells, at int) (c comparison) {
	c.named = slices.ContainsFunc(rows[at], commonName().Match)
	for i, cell := range rows[at] {
		var below [cellKinds]int
		years := 0
		for _, row := range rows[at+1 : min(len(rows), at+maxTitleRows)] {
			if !t.fits(row) {
				continue
			}
			below[kindOf(row[i])]++
			if yearCell().Match(row[i]) {
				years++
			}
		}
		values := below[numberCell] + below[dateCell]
		switch kind := kindOf(cell); {
		case kind == textCell && values > 3*below[textCell]:
			c.labels++
			c.labelsFirst = c.labelsFirst || i == 0 && below[textCell] == 0 && !bytes.ContainsAny(cell, "0123456789")
		case kind == dateCell && below[dateCell] == 0 && values+below[textCell] > 0:
			c.periods++
			if values == 0 {
				c.periodsAboveText++
			}
		case kind > textCell && below[kind] > 0:
			c.alike++
			if kind == dateCell {
				c.dates++
			}
			if yearCell().Match(cell) && years == values {
				c.years++
			}
		}
	}
	return c
}

// reviewHeader checks whether the header could be a row of data. If so, it rejects the header or sets
// t.doubtful, so that no row is lost without a note.
func (t *table) reviewHeader(rows []cells) {
	at := t.titles + t.blanks
	if !t.header || at+1 >= len(rows) || !t.fits(rows[at]) {
		return
	}
	c := t.compareColumns(rows, at)
	switch {
	case c.named:
	case c.alike > 0 && !rows[at].names(): // as in "none,5,6" above "1,2,3"
		t.doubtful = true
	case c.labels+c.periods > 0:
	case c.years == 1 && c.alike == 1: // as in "Ann,1999"; years that are names come in series
		t.header = false
	default:
		t.doubtful = true
	}
}
