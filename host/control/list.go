// SPDX-License-Identifier: Apache-2.0

package control

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// listPageBytes ends a page of definitions. A larger definition gets a page of its own.
	listPageBytes = 1 << 20
	// maxListBytes bounds a list that is not paged, so that it fits in a frame.
	maxListBytes = 3 << 20
)

// connectable returns the state without the domains to which a user may not connect. It is for showing only.
func connectable(s *registry.State, user ident.Name) *registry.State {
	seen := *s
	seen.Domains = maps.Clone(s.Domains)
	maps.DeleteFunc(seen.Domains, func(name ident.Domain, _ *registry.Domain) bool {
		return !s.May(user, ident.RightConnect, name)
	})
	return &seen
}

// listDomains returns one line per domain, sorted by name.
func listDomains(s *registry.State) string {
	var b strings.Builder
	for i, name := range s.DomainNames() {
		if i > 0 {
			b.WriteByte('\n')
		}
		d := s.Domains[name]
		fmt.Fprintf(&b, "%s pace=%s status=%s start_version=%d", name, d.Pace, d.Status, d.Generation)
	}
	return b.String()
}

type listEntry struct {
	Name       ident.Name      `json:"name"`
	Owner      string          `json:"owner,omitempty"`
	Uses       []string        `json:"uses,omitempty"`
	Definition string          `json:"definition,omitempty"`
	Descriptor json.RawMessage `json:"descriptor,omitempty"`
	// ExactDefinition is set if Definition differs from the stored text; see withReleasedTypes.
	ExactDefinition string `json:"exact_definition,omitempty"`
	// StorageName accompanies the Definition of an object that is stored under another name.
	StorageName ident.Name `json:"storage_name,omitempty"`
}

type userEntry struct {
	Name   ident.Name   `json:"name"`
	Admin  bool         `json:"admin"`
	Grants []grantEntry `json:"grants"`

	NoLogin    bool             `json:"no_login,omitempty"`
	ValidUntil string           `json:"valid_until,omitempty"`
	MemberOf   []ident.Name     `json:"member_of,omitempty"`
	LoginRules ident.LoginRules `json:"login_rules,omitzero"`
}

type grantEntry struct {
	Right  string       `json:"right"`
	Domain ident.Domain `json:"domain"`
}

// ListUsers lists the named users and their privileges.
func ListUsers(s *registry.State, names ...ident.Name) Inspection {
	var p page
	for _, name := range names {
		role := s.Users[name]
		held := role.Grants
		u := userEntry{
			Name: name, Admin: s.May(name, ident.RightAdmin, ""), Grants: []grantEntry{},
			NoLogin: role.NoLogin, MemberOf: role.MemberOf, LoginRules: role.LoginRules,
		}
		var words []string
		if u.Admin {
			words = append(words, "ADMIN")
		}
		for _, domain := range slices.Sorted(maps.Keys(held)) {
			for _, r := range ident.DomainRights() {
				if held[domain]&r != 0 {
					u.Grants, words = append(u.Grants, grantEntry{r.String(), domain}), append(words, r.On(domain))
				}
			}
		}
		for _, parent := range role.MemberOf {
			words = append(words, "IN ROLE "+string(parent))
		}
		if role.NoLogin {
			words = append(words, "NOLOGIN")
		}
		if role.ValidUntil != 0 {
			u.ValidUntil = time.Unix(role.ValidUntil, 0).UTC().Format(time.RFC3339)
			words = append(words, "VALID UNTIL "+u.ValidUntil)
		}
		if limit := role.LoginRules.ConnectionLimit; limit != nil {
			words = append(words, fmt.Sprint("CONNECTION LIMIT ", *limit))
		}
		for _, d := range role.LoginRules.Defaults {
			change := ast.SettingChange{Name: d.Name, Value: d.Value}
			words = append(words, print.Statement(&ast.SetSetting{SettingChange: change}))
		}
		p.add(string(name)+" ("+cmp.Or(strings.Join(words, ", "), "no rights")+")", encode(u))
	}
	return p.response()
}

// listConnectors lists connector kinds and their options. The JSON has the full descriptors.
func listConnectors(all map[string]*descriptor.Descriptor) Inspection {
	var p page
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		d := all[kind]
		line := kind + " client" + optionNames(d.Client)
		if d.Source != nil {
			line += " source" + optionNames(d.Source.Options)
		}
		if d.Sink != nil {
			line += " sink" + optionNames(d.Sink.Options)
		}
		p.add(line, encode(listEntry{Name: ident.Name(kind), Descriptor: encode(d)}))
	}
	return p.response()
}

func optionNames(options []descriptor.Option) string {
	names := make([]string, len(options))
	for i, o := range options {
		names[i] = o.Name
	}
	return "(" + strings.Join(names, ", ") + ")"
}

// listObjects lists the definitions of one kind, sorted by name. Private ones appear only WITH DEFINITIONS,
// from which a client plans changes. So do the temporary and staged objects of sessions, for administrators.
func listObjects(state *registry.State, user ident.Name, d *registry.Domain, s *ast.ListObjects) (Inspection, error) {
	var p page
	for key, def := range d.OfKind(s.Kind) {
		if s.After != nil && key.Name <= s.After.Name {
			continue
		}
		if ast.SessionOf(key.Name) != "" && !(s.Definitions && state.May(user, ident.RightAdmin, "")) {
			continue
		}
		owner, private := planner.StoredOwner(def)
		if private && !s.Definitions {
			continue
		}
		if s.Definitions && (retired.HasRecord(def.Descriptor) || owner.Kind == ident.KindEmitter) {
			continue // no program declares a retired emitter, and apply must not drop it
		}
		e := listEntry{Name: key.Name}
		if owner.Name != "" {
			e.Owner = owner.String()
		}
		if s.Definitions {
			text, err := visibleText(state, user, d, def)
			if err != nil {
				return Inspection{}, err
			}
			e.Definition, e.Descriptor = text, []byte(def.Descriptor)
			e.StorageName = def.StorageName
			released := withReleasedTypes(text)
			if e.Owner != "" && released != text && len(text) < listPageBytes/4 { // both texts must fit in a frame
				e.Definition, e.ExactDefinition = released, text
			}
		}
		line, element := renderEntry(def, e)
		size := p.text.Len() + len(p.data) + len(line) + len(element)
		if s.Definitions && size > listPageBytes && len(p.data) > 0 {
			break
		}
		if !s.Definitions && size > maxListBytes {
			why := fmt.Sprintf("the list has more than %d bytes; read it in pages with LIST %s WITH DEFINITIONS "+
				"[AFTER name]", maxListBytes, s.Kind.Plural())
			return Inspection{}, fault.New(fault.RequestUnsupported, "", ident.Ref{}, why, nil)
		}
		p.add(line, element)
	}
	return p.response(), nil
}

// withReleasedTypes returns a generated definition that the nervix of release 0.6 can parse. That program
// fails on an unknown type even in an export, which prints only the tables and views that own such definitions.
func withReleasedTypes(text string) string {
	return strings.ReplaceAll(text, types.WideDatetime.String(), types.Datetime.String())
}

func renderEntry(def *registry.Definition, e listEntry) (line string, element []byte) {
	for _, k := range def.Dependencies {
		e.Uses = append(e.Uses, k.Kind.String()+" "+string(k.Name))
	}
	line = string(e.Name)
	if e.Owner != "" {
		e.Uses = nil // they may be private
		line += " (of " + e.Owner + ")"
	} else if retired.HasRecord(def.Descriptor) {
		e.Uses = nil
		line += " (retired)"
	} else if len(e.Uses) > 0 {
		line += " (" + strings.Join(e.Uses, ", ") + ")"
	}
	return line, encode(e)
}

// encode is marshal without HTML escaping, which would inflate definitions.
func encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // strings always encode
	return bytes.TrimSpace(b.Bytes())
}

// page accumulates a list as lines of text and as a JSON array.
type page struct {
	text strings.Builder
	data []byte
}

func (p *page) add(line string, element []byte) {
	p.text.WriteString(line + "\n")
	if len(p.data) > 0 {
		p.data = append(p.data, ',')
	}
	p.data = append(p.data, element...)
}

func (p *page) response() Inspection {
	return Inspection{p.text.String(), slices.Concat([]byte("["), p.data, []byte("]"))}
}

type transactionEntry struct {
	ID          string       `json:"id"`
	Owner       ident.Name   `json:"owner"`
	Domain      ident.Domain `json:"domain"`
	State       string       `json:"state"`
	Pending     uint32       `json:"pending"`
	Applied     uint32       `json:"applied"`
	Total       uint32       `json:"total"`
	AgeSeconds  int64        `json:"age_seconds"`
	IdleSeconds int64        `json:"idle_seconds"`
}

// maxFinishedListed bounds the finished transactions in SHOW TRANSACTIONS, so that it fits in a frame.
const maxFinishedListed = 1024

// listTransactions lists the user's transactions, or everyone's for an administrator, newest first.
func listTransactions(s *registry.State, user ident.Name, format ast.Format) Inspection {
	var p page
	finished, now := 0, osclock.UTC()
	since := func(t vtime.UTC) int64 { return max(0, now.NS()-t.NS()) / int64(time.Second) }
	for _, t := range slices.Backward(s.Transactions()) {
		if t.Owner != user && !s.May(user, ident.RightAdmin, "") {
			continue
		}
		e := transactionEntry{
			ID: t.ID.String(), Owner: t.Owner, Domain: t.Domain, State: t.State.String(),
			Applied: t.Progress, Total: t.Count, AgeSeconds: since(t.Began), IdleSeconds: since(t.Active),
		}
		if t.State == registry.TransactionFailed {
			e.Applied = keptOperations(t.Progress, t.FailedOperation)
		}
		if !t.State.Finished() {
			e.Pending = t.Count - t.Progress
		} else if finished++; finished > maxFinishedListed {
			continue
		}
		p.add(fmt.Sprintf("%s owner=%s domain=%s state=%s pending=%d progress=%d/%d age=%ds idle=%ds",
			e.ID, e.Owner, e.Domain, e.State, e.Pending, e.Applied, e.Total, e.AgeSeconds, e.IdleSeconds), encode(e))
	}
	if finished > maxFinishedListed {
		fmt.Fprintf(&p.text, "%d older finished transactions are not listed\n", finished-maxFinishedListed)
	}
	if format != ast.FormatJSON {
		return Inspection{Text: p.text.String()}
	}
	return p.response()
}
