// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// variant is a random definition over so few names that replacements, cycles, shared files and misfits are frequent.
func variant(r *rand.Rand) string {
	const route = " FLUSH IMMEDIATE ON MESSAGE ERROR LOG"
	forms := []string{
		"SCHEMA s@ (x I64)", "SCHEMA s@ (x I64, y@ I64 OPTIONAL)", "RELAY r# SCHEMA s@ UNBRANCHED CAPACITY 1@",
		"WIRE JSON SCHEMA w MODE LOOSE (x INTEGER)", "CODEC c FROM WIRE JSON SCHEMA w TO SCHEMA s@", "CLIENT f@ TYPE FILE CONFIG {'root' = '/@'}",
		"JUNCTION j# FROM r# TO r#", "INGESTOR i@ FROM STDIN DECODE JSON TO r# TO r#",
		"JUNCTION j# FROM r# UNBRANCHED TO r# INHERIT ALL" + route,
		"EMITTER e# FROM r# TO FILE f@ PATH '@' MODE ACK RETRY POLICY BACKOFF 1s MAX 1s ENCODE USING c INHERIT ALL" + route + " ON GENERAL ERROR LOG",
		"WASM PROCESSOR p@ FROM r# USING RESOURCE m VERSION 1@ FILE 'p.wasm' MAX FUEL 1@ MAX MEMORY 1MiB UNBRANCHED TO r# SET x = x ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG",
	}
	return fill(r, "CREATE "+forms[r.IntN(len(forms))])
}

func fill(r *rand.Rand, form string) string {
	return strings.Map(func(c rune) rune {
		if choices := map[rune]int32{'@': 2, '#': 5}[c]; choices > 0 {
			return '0' + r.Int32N(choices)
		}
		return c
	}, form)
}

func randomRun(t *testing.T, r *rand.Rand, base catalog.Catalog) (run []ast.Statement) {
	for range 1 + r.IntN(3) {
		def := nspltest.Parse[ast.Statement](t, variant(r))[0].(ast.Definition)
		drop := &ast.Drop{Kind: def.DefKind(), Name: def.Head().Name}
		switch n := r.IntN(14); {
		case n == 0:
			run = append(run, nspltest.Parse[ast.Statement](t, fill(r, "ALTER RELAY r# SET CAPACITY 1@; REBIND RESOURCE m TO VERSION 1@"))...)
		case n == 1:
			run = append(run, drop)
		case n < 4:
			other := strings.TrimRight(string(def.DefName()), "01234") + fill(r, "#")
			run = append(run, nspltest.Parse[ast.Statement](t, fmt.Sprintf("ALTER %s %s RENAME TO %s", def.DefKind(), def.DefName(), other))...)
		case base.Find(base.Ref(def)) != nil:
			run = append(run, drop, def)
		default:
			run = append(run, def)
		}
	}
	return run
}

// verdict is all that a check says. Which of several cycles is told, and from where, depends on where the search began.
func verdict(c *model.Candidate, faults fault.Diagnostics) string {
	text, cycle := fmt.Sprintln(c.Drops, c.Renames, c.Renewals, c.Level(true), c.Existed, c.Notices), false
	for _, p := range c.Puts {
		text += fmt.Sprintln(print.Statement(p.Definition), p.Dependencies, p.CapacityOnly, p.Pauses)
	}
	for i, f := range faults {
		if f.Code == fault.ModelCycle {
			cycle = true
		} else {
			text += fmt.Sprintln(c.At[i], f.Code, f.Span, f.Message, f.Hint, f.Related)
		}
	}
	return fmt.Sprint(text, cycle)
}

func TestCheckingWhatChangedEqualsCheckingAll(t *testing.T) {
	r, d := rand.New(rand.NewPCG(1, 2)), newDomain(t, "CREATE RESOURCE m")
	base, met := catalog.New("farm", d.list()), map[fault.Code]int{}
	for round := range 1200 {
		run := randomRun(t, r, base)
		part, faults := model.CheckChanges(base, run)
		if got, want := verdict(part, faults), verdict(model.Check("farm", d.list(), run)); got != want {
			t.Fatalf("round %d: got\n%s\nwant\n%s", round, got, want)
		}
		open := model.NewRun(base)
		for i := range run {
			_, all := model.CheckChanges(base, run[:i+1])
			_, refused := open.Add(run[i : i+1])
			if (len(refused) > 0 || open.Lack() != "") != (len(all) > 0) {
				t.Fatalf("round %d, change %d: one by one %v %q, together %v", round, i, refused, open.Lack(), all)
			}
			if len(refused) > 0 {
				break
			}
		}
		for _, f := range faults {
			met[f.Code]++
		}
		met["rename"] += len(part.Renames)
		if met["renewal"] += len(part.Renewals); len(faults) == 0 {
			d.apply(part)
			base = part.Catalog
		}
	}
	for _, code := range []fault.Code{"rename", "renewal", fault.ModelCycle, fault.ModelWriter, fault.ModelCodec, fault.ObjectReferenced, fault.ResolveUnknown} {
		if met[code] < 5 {
			t.Errorf("too few cases of %s: %v", code, met)
		}
	}
}
