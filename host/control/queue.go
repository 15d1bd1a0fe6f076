// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// enqueue appends the statement, and in the same entry those that follow it in the request, up to the first that would be refused. A refused one
// changes neither count nor activity time.
func (c *Control) enqueue(h head) answer {
	t, d, a, ok := c.open(h)
	if !ok {
		return a
	}
	stmts, texts := fitting(h.rest, t, c.State().Limits)
	queued, keep, bad := c.survey.Queue(d, t, stmts)
	for i, q := range queued {
		if q.Existed {
			continue
		}
		if bad = c.prepare(d, q.Statement); len(bad) > 0 {
			queued, keep = queued[:i], func() {}
			break
		}
	}
	if len(queued) == 0 {
		return answer{diagnostics: bad}
	}
	remarks := remarksOn(queued)
	cmd := &registry.Command{Text: remarks[0].answer(t.Count+1, h.stmt).text, Pending: queued[0].Existed, Body: &registry.AppendStatement{
		Transaction: t.ID, Position: t.Count + 1, Text: texts[0], More: texts[1:len(queued)], Grammar: GrammarVersion,
	}}
	if len(queued) > 1 {
		cmd.Data, cmd.Pending = string(data(remarks)), false
	}
	res, failed := c.submit(h, cmd)
	if failed != nil {
		return *failed
	}
	if res.Verdict == registry.Applied {
		keep()
	}
	return c.settled(h, res)
}

// fitting takes statements while a transaction may hold them and has room; the first in any case, so that the registry names the limit.
func fitting(list []parse.Parsed, t *registry.Transaction, limits registry.Limits) (stmts []ast.Statement, texts []string) {
	size := t.SourceBytes
	for i, p := range list {
		text := queuedText(p.Stmt)
		size += uint64(len(text))
		if i > 0 && (!ast.TraitsOf(p.Stmt).Queueable() || size > limits.SourceBytes || t.Count+uint32(i) >= limits.Statements) {
			break
		}
		stmts, texts = append(stmts, p.Stmt), append(texts, text)
	}
	return stmts, texts
}

// remark is what some statements in a row are told when they are queued. An entry that appends several keeps its remarks as the data of its
// outcome; a repeated request brings the statements again.
type remark struct {
	Count   int    `json:"count"`
	Text    string `json:"text"`
	Existed bool   `json:"existed,omitempty"`
}

// maxRemarks keeps an outcome small. Statements behind them are not told what the transaction lacks, except the last.
const maxRemarks = 256

func remarksOn(queued []planner.Queued) (list []remark) {
	for i, q := range queued {
		text := resolved(q.Resolved) + quiesced(q.Level)
		if q.Existed {
			text = "; " + cmp.Or(q.Notice, "it already exists") + text
		}
		if q.Lack != "" && (len(list) < maxRemarks || i == len(queued)-1) {
			text += "; incomplete: " + q.Lack
		}
		if i == 0 || list[len(list)-1].Text != text {
			list = append(list, remark{Text: text, Existed: q.Existed})
		}
		list[len(list)-1].Count++
	}
	return list
}

func (r remark) answer(operation uint32, stmt ast.Statement) answer {
	return answer{text: fmt.Sprintf("operation %d: %s queued%s", operation, named(stmt), r.Text), operation: operation, alreadyExisted: r.Existed}
}

// spread gives one answer for each statement that an answer stands for.
func (h head) spread(a answer) (all []answer) {
	var remarks []remark
	if a.operation == 0 || json.Unmarshal(a.json, &remarks) != nil {
		return []answer{a}
	}
	for _, r := range remarks {
		for range r.Count {
			one := r.answer(a.operation+uint32(len(all)), h.rest[len(all)].Stmt)
			one.recovered = a.recovered
			all = append(all, one)
		}
	}
	return all
}

// concludeExisting makes the outcome of an appended CREATE IF NOT EXISTS say that its object exists, so that a repetition of the reference is
// told so too. An append is admitted as pending for nothing but this.
func (c *Control) concludeExisting(ref ident.Reference, name ident.Domain, appended registry.Outcome) {
	appended.AlreadyExisted = true
	c.mustSettle(&registry.Command{
		Body: &registry.Conclude{}, Concludes: &registry.Conclusion{Reference: ref, Outcome: appended},
	}, "the outcome of a queued statement could not be stored", name)
}

// queuedText is the canonical text of an operation with the clause that canonical definitions leave out, because COMMIT reads it again.
func queuedText(s ast.Statement) string {
	text := print.Redacted(s)
	if conditional(s) {
		return "CREATE IF NOT EXISTS" + strings.TrimPrefix(text, "CREATE")
	}
	return text
}
