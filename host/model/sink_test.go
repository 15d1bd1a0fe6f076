// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

func TestCommitCadenceComesFromTheOptions(t *testing.T) {
	changes := nspltest.Parse[ast.Statement](t, `CREATE CLIENT c TYPE PLUGIN 'lake' CONFIG {};
CREATE SCHEMA s (id I64);
CREATE RELAY r SCHEMA s UNBRANCHED;
CREATE EMITTER e FROM r TO PLUGIN c OPTIONS {'commit_each' = '90s'} VALUES {'id' = id};`)
	changes[0].(*ast.CreateClient).Descriptor = &descriptor.Descriptor{Kind: "lake", Sink: &descriptor.Sink{
		AnyValues: true,
		Options: []descriptor.Option{
			{Name: descriptor.CommitEach, Type: descriptor.TypeDuration},
			{Name: descriptor.CommitMaxSize, Type: descriptor.TypeUint, Default: "1024"},
		},
	}}
	d := newDomain(t, "")
	for _, put := range mustCheck(t, nil, changes).Puts {
		d.defs[put.Ref] = put.Definition
	}
	if got := build(t, d).Emitter("e").Sink.Commit; got != (model.Commit{Each: 90 * time.Second, MaxBytes: 1024}) {
		t.Errorf("the cadence is %+v", got)
	}
}
