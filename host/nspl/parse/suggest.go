// SPDX-License-Identifier: Apache-2.0

package parse

import "github.com/nervix-go/nervix/host/kernel/ident"

// nearest finds the candidate a word was probably meant to be: at most one edit away for short words, two for longer ones. Ties go to
// the first candidate.
func nearest(word string, candidates []string) string {
	most := 1
	if len(word) > 4 {
		most = 2
	}
	best := ""
	if len(word) < 2 || len(word) > 40 {
		return best
	}
	for _, c := range candidates {
		if d := ident.Edits(word, c); d <= most {
			best, most = c, d-1
		}
	}
	return best
}
