// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"slices"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
)

var (
	unequalLengths = &builtin.Defect{Text: "the strings must have the same length"}
	emptyString    = &builtin.Defect{Text: "the strings must not be empty"}
	tooManyPairs   = &builtin.Defect{Overflow: true, Text: "the product of the lengths exceeds 16,777,216; shorten a string"}
)

// maxPairs bounds the time and memory of the functions that compare each character with each other.
const maxPairs = 1 << 24

// OnCharacters adapts a function of this file to two strings. The function may modify its arguments.
func OnCharacters[R any](compare func(r *builtin.Row, a, b []rune) R) func(r *builtin.Row, a, b []byte) R {
	return func(r *builtin.Row, a, b []byte) R {
		charge(r, 4*(len(a)+len(b)))
		return compare(r, bytes.Runes(a), bytes.Runes(b))
	}
}

// admitPairs accounts for comparing all pairs of characters, or fails the row if there are too many.
func admitPairs(r *builtin.Row, a, b []rune) bool {
	if len(a)*len(b) > maxPairs {
		r.Defect = tooManyPairs
		return false
	}
	r.Spend(len(a) * len(b))
	return true
}

// Hamming is the number of positions at which two strings differ.
func Hamming(r *builtin.Row, a, b []rune) (n int64) {
	if len(a) != len(b) {
		r.Defect = unequalLengths
		return 0
	}
	for i := range a {
		n += int64(loop.Bit(a[i] != b[i]))
	}
	return n
}

// Jaccard is the number of distinct characters in both strings, divided by that in either.
func Jaccard(r *builtin.Row, a, b []rune) float64 {
	if len(a) == 0 || len(b) == 0 {
		r.Defect = emptyString
	}
	slices.Sort(a)
	slices.Sort(b)
	a, b = slices.Compact(a), slices.Compact(b)
	common := 0
	for _, c := range a {
		if _, found := slices.BinarySearch(b, c); found {
			common++
		}
	}
	return float64(common) / float64(len(a)+len(b)-common)
}

// Levenshtein is the least number of insertions, deletions and substitutions that turn a into b.
func Levenshtein(r *builtin.Row, a, b []rune) int64 {
	if !admitPairs(r, a, b) {
		return 0
	}
	if len(a) < len(b) {
		a, b = b, a
	}
	// After step i, distances[j] is the distance between a[:i+1] and b[:j].
	distances := make([]int, len(b)+1)
	for j := range distances {
		distances[j] = j
	}
	for i := range a {
		diagonal := distances[0]
		distances[0] = i + 1
		for j := range b {
			substituted := diagonal + int(loop.Bit(a[i] != b[j]))
			diagonal = distances[j+1]
			distances[j+1] = min(substituted, distances[j]+1, distances[j+1]+1)
		}
	}
	return int64(distances[len(b)])
}

// DamerauLevenshtein is Levenshtein with the exchange of neighbors as a further edit.
func DamerauLevenshtein(r *builtin.Row, a, b []rune) int64 {
	if !admitPairs(r, a, b) {
		return 0
	}
	charge(r, 4*len(a)*len(b))
	table := make([]int32, len(a)*len(b))
	distance := func(i, j int) int { // between a[:i] and b[:j]
		if i == 0 || j == 0 {
			return i + j
		}
		return int(table[(i-1)*len(b)+j-1])
	}
	lastInA := map[rune]int{} // the latest position of each character, from 1
	for i, x := range a {
		lastInB := 0 // the latest position of x
		for j, y := range b {
			least := min(distance(i, j)+int(loop.Bit(x != y)), distance(i+1, j)+1, distance(i, j+1)+1)
			if k := lastInA[y]; k > 0 && lastInB > 0 { // delete what is between them, exchange them, and insert
				least = min(least, distance(k-1, lastInB-1)+(i-k)+1+(j-lastInB))
			}
			table[i*len(b)+j] = int32(least)
			if x == y {
				lastInB = j + 1
			}
		}
		lastInA[x] = i + 1
	}
	return int64(distance(len(a), len(b)))
}

// Jaro is the Jaro similarity, from 0 to 1.
func Jaro(r *builtin.Row, a, b []rune) float64 {
	if len(a)*len(b) == 0 || !admitPairs(r, a, b) {
		return 0
	}
	// Each character of a matches the first free, equal character of b within a window.
	window := max(max(len(a), len(b))/2-1, 0)
	charge(r, len(b))
	taken := make([]bool, len(b))
	var matched []rune
	for i, c := range a {
		for j := max(i-window, 0); j <= min(i+window, len(b)-1); j++ {
			if !taken[j] && b[j] == c {
				taken[j] = true
				matched = append(matched, c)
				break
			}
		}
	}
	if len(matched) == 0 {
		return 0
	}
	matches := float64(len(matched))
	var misplaced uint64
	for j, c := range b {
		if taken[j] {
			misplaced += loop.Bit(matched[0] != c)
			matched = matched[1:]
		}
	}
	return (matches/float64(len(a)) + matches/float64(len(b)) + (matches-float64(misplaced/2))/matches) / 3
}

// JaroWinkler raises a Jaro similarity above 0.7 for a common prefix of up to four characters.
func JaroWinkler(r *builtin.Row, a, b []rune) float64 {
	similarity := Jaro(r, a, b)
	prefix := 0
	for similarity > 0.7 && prefix < min(len(a), len(b), 4) && a[prefix] == b[prefix] {
		prefix++
	}
	return similarity + float64(prefix)*0.1*(1-similarity)
}

// Cutoff is a similarity, or 0 if that is below least.
func Cutoff(similarity, least float64) float64 {
	if similarity >= least {
		return similarity
	}
	return 0
}
