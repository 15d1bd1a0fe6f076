// SPDX-License-Identifier: Apache-2.0

package ast

// Pattern is a row pattern of MATCH_RECOGNIZE: a variable or a group, with a quantifier.
type Pattern struct {
	// Variable is empty for a group.
	Variable string
	// Parts match one after another or, if Alternatives is set, one instead of the others. An earlier
	// alternative is preferred.
	Parts        []*Pattern
	Alternatives bool
	// Min and Max bound the repetitions. Both are 1 without a quantifier, and Max is -1 without a limit.
	Min, Max int
	// Reluctant prefers fewer repetitions.
	Reluctant bool
}

// MaxPatternStates bounds Pattern.States.
const MaxPatternStates = 256

// States returns how many variables p has once its quantifiers are written out, or MaxPatternStates + 1
// if there are more. An empty group counts as one.
func (p *Pattern) States() int {
	const tooMany = MaxPatternStates + 1
	states := 0
	for _, part := range p.Parts {
		states += part.States()
	}
	copies := min(max(p.Min, p.Max, 1), tooMany)
	return min(max(states, 1)*copies, tooMany)
}
