// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// maxFormerSources bounds the former sources of one operator. Beyond it, any source counts as a former one.
const maxFormerSources = 64

// anySource overlaps every source.
const anySource = "*:**"

func (c *candidate) resetIngestor(i int, s *ast.ResetIngestor) {
	members := mirrors.Tables(c.now, s.Name.Name)
	if len(members) > 0 && c.now.Find(c.ref(ident.KindIngestor, s.Name.Name)) == nil {
		// The name of a mirror stands for the ingestor of its tables.
		s = &ast.ResetIngestor{Name: ast.Ident{Name: members[0].DefName(), Span: s.Name.Span}}
	}
	ref := c.ref(ident.KindIngestor, s.Name.Name)
	named := c.now.Find(c.now.Declared(ref))
	if table := ast.AsKeyedTable(c.now.Find(c.ref(ident.KindTable, s.Name.Name))); table != nil && named == nil {
		// The tables of a slot share the ingestor of the first one.
		named = table
		for writer := range c.now.Upstream(c.ref(ident.KindRelay, s.Name.Name+ast.ChangesSuffix)) {
			ref = writer
		}
	}
	e := c.entry(ref)
	if e == nil {
		c.unknownTarget(i, ref, s.Name.Span)
		return
	}
	if ast.IsWriteLog(e.def) {
		c.atChange(i, fault.At(fault.StageCheck, fault.RequestUnsupported, s.Name.Span,
			"TABLE "+string(s.Name.Name)+" has no source to read again", "to delete its rows, use TRUNCATE"))
		return
	}
	if ast.IsPrivate(e.def) {
		c.atChange(i, ownedError(e.def, s.Name.Span, "reset"))
		return
	}
	if !sqlparts.CanRewind(c.now, e.def) && !sqlparts.TakesSnapshot(named) {
		c.atChange(i, fault.At(fault.StageCheck, fault.RequestUnsupported, s.Name.Span,
			"INGESTOR "+string(s.Name.Name)+" cannot be reset, because its source does not keep the records that were read",
			"only files, S3, Kafka and a SNAPSHOT can be read again; send the records to the source again instead"))
		return
	}
	c.touched[ref] = i
	c.recent = append(c.recent, ref)
	c.resets = append(c.resets, ref)
}

// FormerGroup returns the consumer group of an ingestor before the change, or "".
func (c *Candidate) FormerGroup(p Put) string { return astutil.ConsumerGroup(c.base.Find(p.Ref)) }

// MovesOffsets reports whether the change gives an existing ingestor other offsets, which must be set to
// where it has stopped. A new group name alone is the usual way to read a topic again, so that group keeps
// its own offsets, unless an operator would then count rows twice.
func (c *Candidate) MovesOffsets(p Put) bool {
	old, group := c.base.Find(p.Ref), astutil.ConsumerGroup(p.Definition)
	if old == nil || group == astutil.ConsumerGroup(old) {
		return false
	}
	if group == "" || astutil.ConsumerGroup(old) == "" {
		return true
	}
	below := catalog.Closure([]ident.Ref{p.Ref}, func(ref ident.Ref, add func(ident.Ref)) {
		for next := range c.Catalog.Downstream(ref) {
			add(next)
		}
	})
	return slices.ContainsFunc(below, c.keepsCounting)
}

// OriginalGroup returns the consumer group that an ingestor had before it first changed to one that keeps
// its own offsets. It is "" if there was no such change since the last one that MovesOffsets. Otherwise the
// stored positions may be those of any group since, so the engine tags each new one with its group.
func OriginalGroup(ingestor ast.Definition) string { return storageInfoOf(ingestor).OriginalGroup }

// recordOriginalGroups stores the OriginalGroup of each changed ingestor, and updates result.Catalog.
func (c *candidate) recordOriginalGroups(result *Candidate) {
	for _, p := range result.Puts {
		old := c.base.Find(p.Ref)
		if old == nil || p.Ref.Kind != ident.KindIngestor {
			continue
		}
		group := OriginalGroup(old)
		switch {
		case result.MovesOffsets(p):
			group = ""
		case astutil.ConsumerGroup(old) != astutil.ConsumerGroup(p.Definition) && c.allStarts() > 0:
			group = cmp.Or(group, astutil.ConsumerGroup(old))
		}
		if group != OriginalGroup(p.Definition) {
			c.putStorageInfo(p.Ref, storageInfo{OriginalGroup: group}, p.Note, result)
		}
	}
	result.Catalog = c.now
}

// SourceChange describes how a change affects the sources of an operator that keeps its state.
type SourceChange struct {
	Ref ident.Ref
	// Recount is the reason why the operator may count rows again, or empty.
	Recount string
	// FormerSources names all sources that have fed the operator and no longer do.
	FormerSources []string
}

// SourceChanges lists the operators with state that may count rows again or that lose a source. former
// returns the FormerSources from earlier changes; it is nil if those are unknown.
//
// Rows are recognized by the ingestor's positions, so every ingestor that is new to an operator delivers
// new rows, even if another one has delivered the same records.
func (c *Candidate) SourceChanges(former func(ident.Ref) []string) (list []SourceChange) {
	for _, ref := range c.survivingState() {
		var earlier []string
		if former != nil {
			earlier = former(ref)
		}
		change := c.sourceChange(ref, earlier)
		if change.Recount != "" || len(change.FormerSources) != len(earlier) {
			list = append(list, change)
		}
	}
	return list
}

// survivingState returns the operators that count rows, exist before and after the change, and lie at or
// downstream of a changed object.
func (c *Candidate) survivingState() []ident.Ref {
	changed := slices.Clone(c.baseDrops)
	for _, p := range c.Puts {
		if ast.IsWriteLog(p.Definition) { // it has no source, and leads to all writable tables
			continue
		}
		changed = append(changed, p.Ref)
		if p.Ref.Kind == ident.KindClient {
			changed = slices.AppendSeq(changed, c.Catalog.Referrers(p.Ref))
		}
	}
	refs := catalog.Closure(changed, func(ref ident.Ref, add func(ident.Ref)) {
		for _, definitions := range []catalog.Catalog{c.base, c.Catalog} {
			if ref.Kind.Runtime() && definitions.Find(ref) != nil {
				for next := range definitions.Downstream(ref) {
					add(next)
				}
			}
		}
	})
	refs = slices.DeleteFunc(refs, func(ref ident.Ref) bool {
		restarts := slices.ContainsFunc(c.Restarts, func(l StateLoss) bool { return l.Ref == ref })
		renewed := slices.ContainsFunc(c.Renewals, func(r Renewal) bool { return r.Processor == ref.Name })
		return restarts || renewed && ast.StateOf(ref.Kind) == ast.Checkpoints || !c.keepsCounting(ref)
	})
	slices.SortFunc(refs, catalog.CompareRefs)
	return refs
}

// keepsCounting reports whether an operator must recognize redelivered rows before and after the change.
func (c *Candidate) keepsCounting(ref ident.Ref) bool {
	old, next := c.base.Find(ref), c.Catalog.Find(ref)
	return old != nil && next != nil && CountsRows(ref.Kind) || ast.IsExactlyOnce(old) && ast.IsExactlyOnce(next)
}

// CountsRows reports whether a row that arrives twice can change the state of an operator twice. A
// materialized relay ends up with the same entries.
func CountsRows(kind ident.Kind) bool { return ast.StateOf(kind) != ast.Stateless }

func (c *Candidate) sourceChange(ref ident.Ref, former []string) SourceChange {
	change := SourceChange{Ref: ref, FormerSources: slices.Clone(former)}
	before, after := sourcesAbove(c.base, ref), sourcesAbove(c.Catalog, ref)
	for _, ingestor := range slices.SortedFunc(maps.Keys(after), catalog.CompareRefs) {
		change.Recount = cmp.Or(change.Recount, c.recount(ingestor, before, after[ingestor], former))
	}
	repeats := slices.ContainsFunc(c.Repeats, func(r Repeat) bool { return r.Emitter == ref })
	if repeats || slices.Contains(c.RecountingGuests, ref) {
		change.Recount = cmp.Or(change.Recount, "a table or view upstream was rebuilt")
	}
	for ingestor, source := range before {
		if source != "" && !covers(after[ingestor], source) {
			change.FormerSources = append(change.FormerSources, source)
		}
	}
	slices.Sort(change.FormerSources)
	change.FormerSources = slices.Compact(change.FormerSources)
	if len(change.FormerSources) > maxFormerSources {
		change.FormerSources = []string{anySource}
	}
	return change
}

// recount returns the reason why an ingestor that reads source after the change may deliver records
// that an operator has counted. before and former are the operator's sources so far.
func (c *Candidate) recount(ingestor ident.Ref, before map[ident.Ref]string, source string, former []string) string {
	name := "ingestor " + string(ingestor.Name)
	previous, fed := before[ingestor]
	if fed {
		old := c.base.Find(ingestor).(*ast.CreateIngestor)
		switch {
		case slices.ContainsFunc(c.Puts, func(p Put) bool { return p.Ref == ingestor && p.Reset }):
			return name + " was reset"
		case sharesGroup(old) && !sharesGroup(c.Catalog.Find(ingestor).(*ast.CreateIngestor)):
			return "a consumer group could move partitions between the subtasks of " + name
		case previous == source:
			return ""
		}
	}
	read := slices.Clone(former)
	for other, source := range before {
		if other != ingestor {
			read = append(read, source)
		}
	}
	if slices.ContainsFunc(read, func(other string) bool { return overlap(source, other) }) {
		return name + " reads a source that was read before"
	}
	return ""
}

// sharesGroup reports whether several subtasks of an ingestor are members of one consumer group. Each
// recognizes only its own rows, so those of a partition that the group moves can count twice.
func sharesGroup(ingestor *ast.CreateIngestor) bool {
	return ingestor.Parallelism.Count() > 1 && astutil.ConsumerGroup(ingestor) != ""
}

// IngestorsAbove returns the ingestors whose rows can reach an operator.
func IngestorsAbove(definitions catalog.Catalog, ref ident.Ref) []ident.Ref {
	above := definitions.AllUpstream(ref)
	return slices.DeleteFunc(above, func(ref ident.Ref) bool { return ref.Kind != ident.KindIngestor })
}

// sourcesAbove returns the source of each ingestor upstream of an operator. It omits those behind a stored view,
// whose readers never get a row twice when it is computed again.
func sourcesAbove(definitions catalog.Catalog, ref ident.Ref) map[ident.Ref]string {
	sources := make(map[ident.Ref]string)
	catalog.Closure([]ident.Ref{ref}, func(above ident.Ref, add func(ident.Ref)) {
		def := definitions.Find(above)
		if ingestor, ok := def.(*ast.CreateIngestor); ok {
			sources[above] = sourceName(definitions, ingestor)
		}
		if above != ref && above.Kind == ident.KindResultTable && ast.OwnerOf(def).Kind == ident.KindView {
			return
		}
		for next := range definitions.Upstream(above) {
			add(next)
		}
	})
	return sources
}

// optionMark matches the name of an option in descriptor.Traits.Reads.
var optionMark = regexp.MustCompile(`\{[^{}]+\}`)

// sourceName returns "kind:pattern" for what an ingestor reads, or "" if the source delivers no
// record to a second reader. It leaves out the address of a server, which can have several.
func sourceName(definitions catalog.Catalog, def *ast.CreateIngestor) string {
	client := definitions.Client(def)
	terms := client.Terms()
	if terms == nil {
		return ""
	}
	options := def.Source.Options.Texts()
	reads := client.Traits().Reads
	if side, _ := terms.Side(false); side.File && reads != "" {
		root, name := definitions.File(def)
		if path.IsAbs(name) {
			root = ""
		}
		options[descriptor.Path] = path.Join(root, name)
	}
	if reads != "" {
		value := func(mark string) string { return options[strings.Trim(mark, "{}")] }
		return terms.Kind + ":" + optionMark.ReplaceAllStringFunc(reads, value)
	}
	if client.Plugin { // its options are unknown, and may be secret
		return fmt.Sprintf("%s:%x", terms.Kind, sha256.Sum256(fmt.Append(nil, options)))
	}
	return ""
}

// covers reports whether a source certainly includes all of another.
func covers(source, other string) bool {
	prefix, recursive := strings.CutSuffix(source, "**")
	matches, _ := path.Match(source, other)
	return source == other || matches || recursive && strings.HasPrefix(other, prefix)
}

// overlap reports whether two sources may have a record in common. It errs on the side of true.
func overlap(a, b string) bool {
	kindA, patternA, _ := strings.Cut(a, ":")
	kindB, patternB, _ := strings.Cut(b, ":")
	if a == "" || b == "" || kindA != kindB {
		return a != "" && b == anySource
	}
	if path.IsAbs(patternA) != path.IsAbs(patternB) { // the directory of the relative one is unknown
		patternA, patternB = path.Base(patternA), path.Base(patternB)
	}
	headA, tailA, wildA := literalEnds(patternA)
	headB, tailB, wildB := literalEnds(patternB)
	if !wildA && !wildB {
		return patternA == patternB
	}
	return (wildB && strings.HasPrefix(headA, headB) || wildA && strings.HasPrefix(headB, headA)) &&
		(wildB && strings.HasSuffix(tailA, tailB) || wildA && strings.HasSuffix(tailB, tailA))
}

// literalEnds returns the text before the first wildcard of a pattern and after its last. Without a
// wildcard, both are the whole pattern.
func literalEnds(pattern string) (head, tail string, wild bool) {
	const wildcards = `*?[]{}\`
	first := strings.IndexAny(pattern, wildcards)
	if first < 0 {
		return pattern, pattern, false
	}
	return pattern[:first], strings.TrimPrefix(pattern[strings.LastIndexAny(pattern, wildcards)+1:], "/"), true
}
