// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Env is what one unit of work gives to its programs. The same Env may serve all programs of the unit, one after the other.
type Env struct {
	// Rows is the length of every column but those of RecordBranch, which have length 1.
	Rows int
	// Columns holds the columns of each record, borrowed for the evaluation. A program reads only those its Refs name.
	Columns [RecordCount][]arrow.Array
	// Branch, if set, stands for Columns[RecordBranch].
	Branch BranchFields
	// Now is the execution snapshot.
	Now vtime.Logical
	// Random fills a slice with random bytes; only uuid_v4 and uuid_v7 ask for it.
	Random func([]byte)
	// Alloc gives the memory of results; nil is Go's. One that recycles memory is several times faster: fresh memory costs more than most
	// programs.
	Alloc memory.Allocator
	// Scratch is the lane's working memory; nil makes one for the call.
	Scratch *Scratch
	// TextLimit lowers the bytes a text column may hold; 0 leaves the limit of an evaluation.
	TextLimit int
	// Section, if not nil, is told about each call of a WASM function, and about long computations.
	Section Section
}

// Section lets the owner of an Env do other work during a long call. Between Enter and Leave, the
// evaluation still owns the Env and its Scratch. The calls may nest.
type Section interface {
	Enter()
	Leave()
}

// BranchFields makes the key fields of the rows when a program reads them.
type BranchFields interface {
	// Field lends a column of RecordBranch: one value for all rows, or one for each where they belong to several branches.
	Field(column int) arrow.Array
}

// Program is a compiled expression: immutable and shared by all lanes.
type Program struct {
	root        node
	typ         types.Type
	optional    bool
	sensitive   bool
	reads       []string
	refs        []Ref
	growth      Growth
	textRecords [RecordCount]bool
}

// Type is the exact type of the result.
func (p *Program) Type() types.Type { return p.typ }

// Optional says whether a row that did not fail may be null.
func (p *Program) Optional() bool { return p.optional }

// Sensitive reports whether the result is sensitive.
func (p *Program) Sensitive() bool { return p.sensitive }

// Reads lists the fields the program reads, sorted, as error.fields wants them. It must not be changed.
func (p *Program) Reads() []string { return p.reads }

// Result is the value of every row and the rows that failed, which are null in Array.
type Result struct {
	// Array belongs to the caller, who releases it.
	Array arrow.Array
	// Failed is nil when no row failed.
	Failed *Failures
}

// newRun returns the state for an evaluation, which lives in the Scratch.
func (e *Env) newRun() *run {
	s := e.Scratch
	if s == nil {
		s = NewScratch()
	}
	if s.run.mem == nil {
		s.init()
		if e.Rows == 1 { // many are made to compute one constant
			s.slabs = append(s.slabs, make([]byte, firstSlabBytes))
		}
	}
	return &s.run
}

// alloc is the allocator of results.
func (e *Env) alloc() memory.Allocator {
	if e.Alloc == nil {
		return memory.DefaultAllocator
	}
	return e.Alloc
}
