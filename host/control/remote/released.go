// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"regexp"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

var releasedUnwrittenEmitter = regexp.MustCompile(`(?:^|; )emitter (\S+) could not write its remaining rows`)

// releasedUnwritten returns stopResult.Unwritten for a node of release 0.5, which sends only the text.
func releasedUnwritten(text string) (emitters []ident.Name) {
	for _, match := range releasedUnwrittenEmitter.FindAllStringSubmatch(text, -1) {
		emitters = append(emitters, ident.Name(match[1]))
	}
	return emitters
}
