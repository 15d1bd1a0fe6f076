// SPDX-License-Identifier: Apache-2.0

package control

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// replyTo is what a client is told when a planned statement is applied, or has nothing to change.
func replyTo(p planner.Step) answer {
	a := answer{text: changed(p.Statements[0]) + resolved(p.Resolved) + quiesced(p.Level)}
	if idle(p) {
		a.text = named(p.Statements[0]) + " is so already; nothing changed" + quiesced(p.Level)
	}
	switch s := p.Statements[0].(type) {
	case *ast.Rebind:
		return rebound(p, s)
	case *ast.AlterWASM:
		a.json = data(struct {
			Processor ident.Name `json:"processor"`
			Level     string     `json:"level"`
		}{s.Name.Name, p.Level.String()})
	}
	return a
}

// resolved names once each version that a LATEST stood for, for the end of a text.
func resolved(list []registry.Frozen) (text string) {
	for _, f := range list {
		if one := fmt.Sprintf("; resource '%s' version %d (latest)", f.Resource, f.Version); f.Version > 0 && !strings.Contains(text, one) {
			text += one
		}
	}
	return text
}

// idle says that the statement changes nothing.
func idle(p planner.Step) bool { return len(p.Change.Puts)+len(p.Change.Drops) == 0 }

// rebound lists the selected usages by name (nspl 13.1).
func rebound(p planner.Step, s *ast.Rebind) answer {
	type usage struct {
		Kind string     `json:"kind"`
		Name ident.Name `json:"name"`
		From uint64     `json:"from"`
		To   uint64     `json:"to"`
	}
	usages := []usage{}
	var lines strings.Builder
	for def := range p.Before.Catalog.OfKind(ident.KindWASM) {
		if w, ok := def.(*ast.CreateWASM); ok && s.Selects(w) {
			u := usage{ident.KindWASM.String(), w.DefName(), w.Version.Number, s.Version.Number}
			usages = append(usages, u)
			fmt.Fprintf(&lines, "\n- kind=%s name=%s from=%d to=%d", u.Kind, u.Name, u.From, u.To)
			if u.From == u.To {
				lines.WriteString(" unchanged")
			}
		}
	}
	text := fmt.Sprintf("rebound %d of %d usage(s) of resource '%s' to version %d", len(p.Change.Puts), len(usages), s.Resource.Name, s.Version.Number)
	if len(p.Resolved) > 0 {
		text += " (latest)"
	}
	return answer{text: text + quiesced(p.Level) + lines.String(), json: data(struct {
		Resource ident.Name `json:"resource"`
		Version  uint64     `json:"version"`
		Level    string     `json:"level"`
		Usages   []usage    `json:"usages"`
	}{s.Resource.Name, s.Version.Number, p.Level.String(), usages})}
}

// resetReply is what a RESET is told once it is ready.
func resetReply(processor ident.Name, r registry.Reset, branches int) (text, asData string) {
	text = fmt.Sprintf("state of %s reset: READY, %s, generation %d, %d branch(es)", object(ident.KindWASM, processor), r.Scope, r.Generation, branches)
	return text + quiesced(model.LevelEntityPause), string(data(struct {
		Processor  ident.Name `json:"processor"`
		Scope      string     `json:"scope"`
		Generation uint64     `json:"generation"`
		Branches   int        `json:"branches"`
		Phase      string     `json:"phase"`
	}{processor, r.Scope.String(), r.Generation, branches, "READY"}))
}

// committedData names the level of a COMMIT that pauses something; others have no data.
func committedData(level model.Level) string {
	if level == model.LevelDynamic {
		return ""
	}
	return string(data(map[string]string{"level": level.String()}))
}

func data(v any) []byte {
	b, _ := json.Marshal(v) // texts and integers always have a form
	return b
}
