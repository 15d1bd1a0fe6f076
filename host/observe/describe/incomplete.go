// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/loss"
)

// headLines is the number of lines with the name and the kind of an object.
const headLines = 2

// WithIncomplete adds the line `incomplete` below the name and kind of an object, unless report is nil.
func (i Inspection) WithIncomplete(report *loss.Report) Inspection {
	if report == nil {
		return i
	}
	line := pair{"incomplete", spoken{report.Text(), report}}
	return Inspection{slices.Insert(slices.Clone(i.lines), headLines, line)}
}

// incompleteLines describes the incomplete objects of a domain.
func incompleteLines(reports []loss.Report) section {
	if len(reports) == 0 {
		return nil
	}
	list := repeated{value: reports}
	for _, r := range reports {
		list.texts = append(list.texts, r.Object()+": "+r.Text())
	}
	return section{{"incomplete", list}}
}
