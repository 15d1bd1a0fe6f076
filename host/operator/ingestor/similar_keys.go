// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	// maxComparedBytes bounds the payload that reportSimilarKeys parses a second time.
	maxComparedBytes = 64 << 10
	// minTypoBytes is the length from which two names that are one edit apart are unlikely to be different words.
	minTypoBytes = 5
)

// reportSimilarKeys looks for misspelled fields in the first payload of each epoch of the source.
//
// JSON may omit any null, so a field that is absent proves nothing. But it is probably misspelled if the payload
// has a similar key that no field reads, such as userId for the field user_id. That is a guess, so unlike
// reportMissingFields it marks nothing.
func (g *group) reportSimilarKeys(payload []byte) {
	if g.keysCompared == g.i.epoch+1 {
		return
	}
	g.keysCompared = g.i.epoch + 1
	c := g.i.plan.Codec
	keys := rowKeys(c.Format, payload)
	if len(keys) == 0 {
		return
	}
	for _, pair := range similarKeys(c.RowSchema(), keys) {
		reason := fmt.Sprintf("a JSON record lacks it, so it is null there, but has the key %q; check its spelling",
			pair.key)
		if g.reportMissing != nil {
			g.reportMissing([]string{string(pair.field.Name)}, reason)
		} else if g.i.lane != nil { // a Replayer has no lane
			g.i.reportUnread(missingFieldPrefix+pair.field.External(), reason)
		}
	}
}

// rowKeys returns the sorted keys of the row in a payload of DECODE JSON or DEBEZIUM, and nil for other formats.
func rowKeys(format string, payload []byte) []string {
	var envelopes []string
	switch format {
	case string(ast.InlineJSON):
	case string(ast.InlineDebezium):
		envelopes = []string{"payload", "after"}
	default:
		return nil
	}
	if len(payload) > maxComparedBytes {
		return nil
	}
	row := members(payload)
	for _, name := range envelopes {
		if inner, ok := row[name]; ok {
			row = members(inner)
		}
	}
	return slices.Sorted(maps.Keys(row))
}

// members returns nil unless text is a JSON object.
func members(text []byte) (object map[string]json.RawMessage) {
	_ = json.Unmarshal(text, &object) // the decoder reports invalid payloads
	return object
}

type similarKey struct {
	field types.Field
	key   string
}

// similarKeys pairs each optional field that matches no key with a similar key that matches no field.
func similarKeys(schema *types.Schema, keys []string) (pairs []similarKey) {
	unread := make(map[string]string, len(keys)) // by their lower case
	for _, key := range keys {
		unread[strings.ToLower(key)] = key
	}
	var absent []types.Field
	for _, f := range schema.Fields() {
		name := strings.ToLower(f.External())
		isInternal := strings.HasPrefix(name, "_") // such as descriptor.ChangeNumber
		if _, present := unread[name]; !present && f.Optional && !isInternal {
			absent = append(absent, f)
		}
		delete(unread, name)
	}
	candidates := slices.Sorted(maps.Values(unread))
	for _, field := range absent {
		at := slices.IndexFunc(candidates, func(key string) bool { return isSimilar(field.External(), key) })
		if at >= 0 {
			pairs = append(pairs, similarKey{field, candidates[at]})
		}
	}
	return pairs
}

// isSimilar reports whether two names differ only in case and separators, or also by one typo in a letter.
func isSimilar(a, b string) bool {
	a, b = lettersAndDigits(a), lettersAndDigits(b)
	if a == b || max(len(a), len(b)) < minTypoBytes {
		return a == b
	}
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	swapped := len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
	return (len(a) <= 1 && len(b) <= 1 || swapped) && !strings.ContainsFunc(a+b, unicode.IsDigit)
}

func lettersAndDigits(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}
