// SPDX-License-Identifier: Apache-2.0

package control

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// reply is what a client is told when a planned statement is applied, or has nothing to change.
func (p planned) reply() answer {
	a := answer{text: changed(p.stmt) + resolved(p.resolved) + quiesced(p.level)}
	if p.idle() {
		a.text = named(p.stmt) + " is so already; nothing changed" + quiesced(p.level)
	}
	switch s := p.stmt.(type) {
	case *ast.Rebind:
		return p.rebound(s)
	case *ast.AlterWASM:
		a.json = data(struct {
			Processor ident.Name `json:"processor"`
			Level     string     `json:"level"`
		}{s.Name.Name, p.level.String()})
	}
	return a
}

// idle says that the statement changes nothing.
func (p planned) idle() bool { return len(p.checked.Puts)+len(p.checked.Drops) == 0 }

// rebound lists the selected usages by name (nspl 13.1).
func (p planned) rebound(s *ast.Rebind) answer {
	type usage struct {
		Kind string     `json:"kind"`
		Name ident.Name `json:"name"`
		From uint64     `json:"from"`
		To   uint64     `json:"to"`
	}
	usages := []usage{}
	var lines strings.Builder
	for _, def := range p.base {
		if w, ok := def.(*ast.CreateWASM); ok && s.Selects(w) {
			u := usage{ident.KindWASM.String(), w.DefName(), w.Version.Number, s.Version.Number}
			usages = append(usages, u)
			fmt.Fprintf(&lines, "\n- kind=%s name=%s from=%d to=%d", u.Kind, u.Name, u.From, u.To)
			if u.From == u.To {
				lines.WriteString(" unchanged")
			}
		}
	}
	text := fmt.Sprintf("rebound %d of %d usage(s) of resource '%s' to version %d", len(p.checked.Puts), len(usages), s.Resource.Name, s.Version.Number)
	if len(p.resolved) > 0 {
		text += " (latest)"
	}
	return answer{text: text + quiesced(p.level) + lines.String(), json: data(struct {
		Resource ident.Name `json:"resource"`
		Version  uint64     `json:"version"`
		Level    string     `json:"level"`
		Usages   []usage    `json:"usages"`
	}{s.Resource.Name, s.Version.Number, p.level.String(), usages})}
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
