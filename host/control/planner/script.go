// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// Script validates the statements of a file offline, in the order in which a session would send them.
// It stops validating a domain at its first invalid statement, because later errors would mostly be
// consequences. The zero value is ready for use.
type Script struct {
	// Connectors may be set before the first statement. The options and metadata of other connectors,
	// except FILE, are not validated.
	Connectors Connectors
	// Protobuf compiles the .proto files in the directory of an upload. If it is nil or returns nothing,
	// the fields of a PROTOBUF codec are not validated.
	Protobuf func(directory string, c *ast.ProtobufCodec) ([]byte, error)
	// HashMap validates the file of a hash map in the directory of an upload. It may be nil.
	HashMap func(directory string, m *model.HashMap) error
	// Sources resolves LIKE SOURCE and mirrors. If it is nil, their readers are not validated.
	Sources infer.Describer
	// Known returns a domain as a server has it. It is nil offline.
	Known func(ident.Domain) (Domain, bool)
	// Selected is the current domain. It may be set before the first statement.
	Selected ident.Domain

	// Findings are errors that any server would report. Their operations count statements from 1.
	Findings Findings
	// Suspicious holds the warnings about valid definitions.
	Suspicious fault.Diagnostics
	// Checked counts the statements that were validated, except START and STOP.
	Checked int

	// doubts are about statements that succeed or fail depending on the server.
	doubts  fault.Diagnostics
	domains map[ident.Domain]*scriptDomain
	created ident.Domain // the latest that the file creates
	seen    int
	begin   *ast.Begin // nil outside a transaction
	waiting []ast.Statement
	numbers []int // of the waiting statements
}

// scriptDomain is what a file reveals of a domain.
type scriptDomain struct {
	Domain
	// partial is true if the domain may exist on the server with objects that the file does not show.
	partial bool
	// conditional is true if such objects may also differ from the file's CREATE IF NOT EXISTS.
	conditional bool
	// abandoned is true once a statement has failed or could not be validated.
	abandoned bool
	dropped   bool
	// known is true if the domain comes from Script.Known.
	known bool
	// started is true once the file has started the domain.
	started bool
	// uploads has the directories of the file's uploads so far, by resource.
	uploads map[ident.Name][]string
}

// Next validates the next statement of the file.
func (t *Script) Next(stmt ast.Statement) {
	t.seen++
	if t.domains == nil {
		t.domains = map[ident.Domain]*scriptDomain{}
	}
	is := ast.TraitsOf(stmt)
	if !t.allowed(stmt, is) {
		return
	}
	switch s := stmt.(type) {
	case *ast.CreateDomain:
		t.createDomain(s)
	case *ast.Use:
		t.Selected = s.Name.Name
		t.domain(t.Selected, s)
	case *ast.AlterDomain:
		if d := t.domain(t.Selected, s); d.Stored != nil {
			d.Stored = new(*d.Stored)
			d.Stored.Placement = placement.Stored(s.Placement)
		}
	case *ast.Begin:
		t.begin = s
	case *ast.Revert:
		t.begin, t.waiting, t.numbers = nil, nil, nil
	case *ast.Commit:
		t.plan(t.Selected)
	case *ast.Drop:
		if s.Kind == ident.KindDomain {
			t.domains[s.Name.Name] = &scriptDomain{dropped: true}
		}
	case *ast.Describe:
		t.require(s, s.Kind, s.Name)
	case *ast.Lookup:
		t.require(s, ident.KindHashMap, s.Name)
	case *ast.ShowCreate:
		t.require(s, s.Kind, s.Name)
	case *ast.Upload:
		t.require(s, ident.KindResource, s.Resource)
		t.domain(t.Selected, s).upload(s)
	}
	if !is.Queueable() || t.statesStopped(stmt) {
		return
	}
	// Whether a partial domain is running is unknown, so it is validated as stopped.
	if d := t.domain(is.In(t.Selected), stmt); !d.partial || is.Defines() {
		if def, ok := stmt.(ast.Definition); ok && def.Head().IfNotExists {
			d.conditional = true
		}
		t.waiting, t.numbers = append(t.waiting, stmt), append(t.numbers, t.seen)
	}
	if t.begin == nil {
		t.plan(is.In(t.Selected))
	}
}

// statesStopped reports whether stmt is a STOP of a domain that the file creates and does not start.
// `nervix export` writes that, and `nervix apply` reads it as the desired state.
func (t *Script) statesStopped(stmt ast.Statement) bool {
	_, stop := stmt.(*ast.Stop)
	d := t.domains[t.Selected].live()
	return stop && t.begin == nil && d != nil && !d.known && !d.started
}

// allowed applies the rules about what a transaction may contain, and reports whether stmt follows them.
func (t *Script) allowed(stmt ast.Statement, is ast.Traits) bool {
	_, use := stmt.(*ast.Use)
	switch open := t.begin != nil; {
	case !open && is.Class == ast.ClassEnd:
		t.fail(fault.TransactionNone, stmt.Where(), "no transaction is open", "")
	case open && (use || is.Class == ast.ClassBegin):
		t.fail(fault.TransactionActive, stmt.Where(), "a transaction is still open", "end it with COMMIT or REVERT first")
	case open && (is.Class == ast.ClassCluster || is.Elsewhere()):
		t.fail(fault.TransactionContent, stmt.Where(), "this statement cannot be part of a transaction",
			"move it before BEGIN or after COMMIT")
	default:
		return true
	}
	return false
}

func (t *Script) fail(code fault.Code, at fault.Span, message, hint string) {
	if len(t.Findings) < maxFindings {
		d := fault.At(fault.StageAdmit, code, at, message, cmp.Or(hint, fault.Lookup(code).Hint))
		t.Findings = append(t.Findings, Finding{t.seen, d})
	}
}

func (t *Script) doubt(code fault.Code, at fault.Span, message, hint string) {
	t.doubts = append(t.doubts, fault.At(fault.StageAdmit, code, at, message, hint))
}

func (t *Script) createDomain(s *ast.CreateDomain) {
	t.created = s.Name.Name
	switch old := t.lookUp(t.created); {
	case old == nil || old.dropped:
		t.domains[t.created] = &scriptDomain{Domain: Offline(s), partial: s.IfNotExists && old == nil, started: s.Database}
		t.domains[t.created].Running = s.Database
	case !s.IfNotExists && old.known:
		old.abandoned = true
		t.fail(fault.DomainExists, s.Name.Span, "domain "+string(t.created)+" already exists", "")
	case !s.IfNotExists:
		old.abandoned = true
		t.fail(fault.DomainExists, s.Name.Span, "domain "+string(t.created)+" is already created or used above",
			"create a domain once, before its USE")
	}
}

// domain returns the domain that a statement acts on. An empty name means that none is selected.
func (t *Script) domain(name ident.Domain, stmt ast.Statement) *scriptDomain {
	d := t.lookUp(name)
	if d != nil {
		if d.dropped && !d.abandoned {
			d.abandoned = true
			t.fail(fault.DomainUnknown, stmt.Where(), "domain "+string(name)+" is dropped above", "")
		}
		return d
	}
	assumed := &ast.CreateDomain{Create: ast.Create{Name: ast.Ident{Name: cmp.Or(name, t.created, "(none)")}}}
	d = &scriptDomain{Domain: Offline(assumed), partial: true}
	t.domains[name] = d
	const unselected = "this statement needs a domain, and none is selected"
	switch {
	case name == "" && t.created != "":
		d.partial = false // continue as if the USE were there, to find the next error too
		d.Domain = cmp.Or(t.domains[t.created].live(), d).Domain
		t.fail(fault.DomainUnselected, stmt.Where(), unselected,
			"add `USE "+string(t.created)+";` before it: CREATE DOMAIN does not select the domain")
	case name == "":
		t.doubt(fault.DomainUnselected, stmt.Where(), unselected, "begin the file with CREATE DOMAIN and USE, or pass --domain")
	case t.created != "":
		t.doubt(fault.DomainUnknown, stmt.Where(), "the file does not create domain "+string(name)+", so it must already exist",
			"the file creates domain "+string(t.created))
	}
	return d
}

// live returns d if it is still being validated, and otherwise nil.
func (d *scriptDomain) live() *scriptDomain {
	if d == nil || d.abandoned || d.dropped {
		return nil
	}
	return d
}

// require reports an object that a statement reads and that cannot exist.
func (t *Script) require(stmt ast.Statement, kind ident.Kind, name ast.Ident) {
	if t.begin != nil || !slices.Contains(parse.DomainKinds(), kind) {
		return
	}
	ref := ident.Ref{Kind: kind, Name: name.Name}
	if d := t.domain(t.Selected, stmt).live(); d != nil && !d.partial && d.Catalog.Find(ref) == nil &&
		d.Catalog.Find(ident.Ref{Kind: kind, Name: ast.NameIn(t.Selected, name.Name)}) == nil {
		t.fail(fault.ObjectUnknown, name.Span, "there is no "+ref.String()+" in domain "+string(d.Catalog.Domain), "")
	}
}

// plan validates the waiting statements as one transaction.
func (t *Script) plan(name ident.Domain) {
	stmts, numbers := t.waiting, t.numbers
	t.begin, t.waiting, t.numbers = nil, nil, nil
	d := t.domains[name].live()
	if d == nil {
		return
	}
	if !d.known {
		d.Connectors = func() Connectors { return t.Connectors }
		d.Protobuf, d.HashMaps = t.compiler(d), t.hashMapValidator(d)
		d.Sources = t.Sources
	}
	steps, bad := d.Batch(stmts)
	if d.abandoned = len(bad) > 0; d.abandoned {
		steps = steps[:len(steps)-1]
	}
	for _, s := range steps {
		d.Domain, d.started = s.After, d.started || s.After.Running
		t.Suspicious = limited(append(t.Suspicious, s.Change.Warnings...))
		if s.After.Running == s.Before.Running {
			t.Checked += len(s.Statements)
		}
	}
	for _, f := range bad.first() {
		if d.certain(f.Code) {
			t.Findings = append(t.Findings, Finding{numbers[f.Operation-1], f.Diagnostic})
		} else {
			t.doubt(f.Code, f.Span, "going by this file alone, "+f.Message,
				"the statement can succeed only with objects that the server already has; "+
					"the rest of this domain was not validated")
		}
	}
}

// certain reports whether an error would occur whatever else the domain holds on the server.
func (d *scriptDomain) certain(code fault.Code) bool {
	family, _, _ := strings.Cut(string(code), ".")
	return !d.partial || !d.conditional && (family == "expr" || family == "construct" || family == "model")
}

// Catalogs returns the definitions of the valid domains that are not Known, sorted by domain.
func (t *Script) Catalogs() (list []catalog.Catalog) {
	for _, name := range slices.Sorted(maps.Keys(t.domains)) {
		if d := t.domains[name].live(); d != nil && !d.known && !(d.partial && d.conditional) {
			list = append(list, d.Catalog)
		}
	}
	return list
}

// Warnings returns all warnings for a file that ends here, in source order.
func (t *Script) Warnings() fault.Diagnostics {
	list := slices.Concat(t.Suspicious, t.doubts)
	for _, c := range t.Catalogs() {
		list = append(list, Domain{Catalog: c, offline: true}.Unread()...)
	}
	if t.begin != nil {
		list = append(list, fault.At(fault.StageAdmit, fault.TransactionActive, t.begin.Where(),
			"this transaction is never committed, so none of its statements takes effect", "end it with COMMIT"))
	}
	slices.SortStableFunc(list, func(a, b fault.Diagnostic) int { return cmp.Compare(a.Span.Offset, b.Span.Offset) })
	return limited(list)
}

func limited(list fault.Diagnostics) fault.Diagnostics {
	return list[:min(len(list), parse.MaxDiagnostics)]
}
