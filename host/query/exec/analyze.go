// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// Analyze runs a query, discards its rows, and returns its plan with the measurements of each step.
// p must be the result of Prepare for the same graph, query and options. The rest is as in Run.
func (p *Plan) Analyze(
	ctx context.Context, graph *model.Graph, q *ast.Query, options Options, snapshot query.Snapshot,
	arguments query.Arguments,
) (string, error) {
	// A prepared plan does not keep the tree that EXPLAIN prints, so the query is compiled again.
	again := request{Options: options, graph: graph, query: q}
	p, explain, err := p.executor.compile(p.withValues(again, arguments))
	if err != nil {
		return "", err
	}
	r, err := p.newRun(snapshot, arguments)
	if err != nil {
		return "", err
	}
	defer r.Close()
	measured := &profile{stages: map[*sqlapi.Stage]*stageProfile{}}
	r.profile = measured

	began := osclock.Mono()
	var count int64
	for {
		rows, err := r.Next(ctx)
		if err == io.EOF {
			break
		}
		if err != nil {
			return "", err
		}
		count += rows.NumRows()
	}
	total := fmt.Sprintf("Total: rows=%d time=%s memory=%s disk=%s\n",
		count, describe.Milliseconds(osclock.Mono().Sub(began)),
		describe.Kibibytes(measured.peakMemory), describe.Kibibytes(measured.peakDisk))
	return explain(measured.describe) + total, nil
}

// A profile has the measurements of a run. The methods that record them accept a nil receiver.
type profile struct {
	stages map[*sqlapi.Stage]*stageProfile
	// charged is the sum of the times of all stages.
	charged time.Duration
	// peakMemory and peakDisk are in bytes.
	peakMemory, peakDisk int64
}

type stageProfile struct {
	// rows and peakState, which is in bytes, describe the last attempt.
	rows, peakState int64
	// time covers all attempts, and excludes the inputs of the stage.
	time        time.Duration
	partitioned bool
}

// measure returns a cursor that records the rows and the time of a stage.
func (p *profile) measure(stage *sqlapi.Stage, c cursor) cursor {
	if p == nil {
		return c
	}
	if p.stages[stage] == nil {
		p.stages[stage] = new(stageProfile)
	}
	return &measuredCursor{inner: c, profile: p, stage: p.stages[stage]}
}

func (p *profile) noteState(stage *sqlapi.Stage, bytes int64) {
	if p != nil {
		p.stages[stage].peakState = max(p.stages[stage].peakState, bytes)
	}
}

func (p *profile) noteUsage(a *attempt) {
	if p != nil {
		p.peakMemory, p.peakDisk = max(p.peakMemory, a.held), max(p.peakDisk, a.spilledBytes)
	}
}

func (p *profile) noteRestart(partitioned *sqlapi.Stage) {
	if p != nil {
		p.stages[partitioned].partitioned = true
	}
}

// resetStages forgets the last attempt of a stage and its inputs, or of all stages if root is nil.
func (p *profile) resetStages(root *sqlapi.Stage) {
	switch {
	case p == nil:
	case root == nil:
		for _, s := range p.stages {
			s.rows, s.peakState = 0, 0
		}
	case p.stages[root] != nil:
		p.stages[root].rows, p.stages[root].peakState = 0, 0
		for _, input := range root.Inputs {
			p.resetStages(input)
		}
	}
}

// describe returns the note of a step. See sqlapi.Explainer.
func (p *profile) describe(stages []*sqlapi.Stage) string {
	var step stageProfile
	for _, stage := range stages {
		s := cmp.Or(p.stages[stage], new(stageProfile))
		step.rows = s.rows
		step.time += s.time
		step.peakState += s.peakState
		step.partitioned = step.partitioned || s.partitioned
	}
	if stages[0].Kind == sqlapi.StageScan { // it may wait for other nodes
		return fmt.Sprintf("rows=%d time=%s", step.rows, describe.Milliseconds(step.time))
	}
	text := describe.StepCost(uint64(step.rows), step.time, step.peakState)
	if step.partitioned {
		text += "; on disk"
	}
	return text
}

type measuredCursor struct {
	inner   cursor
	profile *profile
	stage   *stageProfile
}

func (c *measuredCursor) next() (arrow.RecordBatch, error) {
	began, chargedBefore := osclock.Mono(), c.profile.charged
	rows, err := c.inner.next()
	inInputs := c.profile.charged - chargedBefore
	own := osclock.Mono().Sub(began) - inInputs
	c.stage.time += own
	c.profile.charged += own
	if rows != nil {
		c.stage.rows += rows.NumRows()
	}
	return rows, err
}

// unmeasured returns the cursor that does the work of c, so that measuring changes no optimization.
func unmeasured(c cursor) cursor {
	if measured, ok := c.(*measuredCursor); ok {
		return measured.inner
	}
	return c
}
