// SPDX-License-Identifier: Apache-2.0

package restorepoint

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// A Restorer makes the state of restore points live again. It is safe for concurrent use, and checks no
// privileges.
type Restorer interface {
	// Open is as in Service.
	Open(ctx context.Context, domain ident.Domain, p *registry.RestorePoint) (*Opened, error)
	// StoreReserved copies state to the owner of shard 0, for operators that the domain of the point does not
	// have yet; see registry.ReserveState. It returns once that is durable on the replicas.
	StoreReserved(ctx context.Context, point *Opened, reservation ident.Revision, imports []Import) error
	// RestoreDomain creates a stopped domain from the final point of a dropped one, through the log entries
	// of a restore. After an error, the domain may exist and be incomplete.
	RestoreDomain(ctx context.Context, point *Opened, user ident.Name, as ident.Domain, id registry.Restore) error
}

// An Import is one operator of StoreReserved. StorageName is that of the new operator.
type Import struct {
	generations.Import
	StorageName ident.Name
}

// An Undo is an UNDROP or RESTORE of a table or view.
type Undo struct {
	// Object is the table or view in the point, and As its new name.
	Object ast.Object
	As     ident.Name
	// WrittenAs is the name after AS in the statement, or nil.
	WrittenAs *ast.Ident
	// Point is the name of the point. It is nil for UNDROP.
	Point *ast.Text
	// Replaces is set for a RESTORE VIEW without AS.
	Replaces bool
}

// UndoOf returns what a statement asks for. ok is false unless it restores a table or view under a new
// definition. stmt may be nil.
func UndoOf(stmt ast.Statement) (_ Undo, ok bool) {
	var u Undo
	var as *ast.Ident
	switch s := stmt.(type) {
	case *ast.Undrop:
		u.Object, as = ast.Object{Kind: s.Kind, Name: s.Name.Name}, s.As
	case *ast.RestoreRelation:
		u.Object, as = ast.Object{Kind: s.Kind, Name: s.Name.Name}, s.As
		u.Point, u.Replaces = &s.Point, as == nil
	}
	u.Object.Name = withoutPublic(u.Object.Name)
	u.As = u.Object.Name
	if as != nil {
		u.As, u.WrittenAs = withoutPublic(as.Name), as
	}
	return u, ast.IsSQL(u.Object.Kind)
}

func withoutPublic(name ident.Name) ident.Name {
	return ident.Name(strings.TrimPrefix(string(name), ast.PublicSchema+"."))
}

// Statement is the inverse of UndoOf.
func (u Undo) Statement() ast.Statement {
	name, as := ast.Ident{Name: u.Object.Name}, &ast.Ident{Name: u.As}
	switch {
	case u.Point == nil:
		return &ast.Undrop{Kind: u.Object.Kind, Name: name, As: as}
	case u.Replaces:
		as = nil
	}
	return &ast.RestoreRelation{Kind: u.Object.Kind, Name: name, As: as, Point: *u.Point}
}

// Find returns the point of d from which the object comes.
func (u Undo) Find(d *registry.Domain) (*registry.RestorePoint, error) {
	if u.Point != nil {
		if p := d.Points.Named(u.Point.Value); p != nil {
			return p, nil
		}
		return nil, Unknown(d.Name, u.Point.Value)
	}
	hint := "a dropped object is kept for restore_retention; if an earlier point has it, use RESTORE " +
		u.Object.String() + " AS other FROM RESTORE POINT"
	for _, p := range slices.Backward(d.Points.All) {
		for _, dropped := range p.Dropped {
			if ast.Object(dropped) == u.Object {
				return p, nil
			}
			if dropped.Name == u.Object.Name && ast.IsSQL(dropped.Kind) {
				hint = "use UNDROP " + ast.Object(dropped).String()
			}
		}
	}
	return nil, rejection(fault.PointUnknown,
		"no restore point of database "+string(d.Name)+" has a dropped "+u.Object.String(), hint)
}

// Check returns the object among the past definitions, which are those of a point, or else why it cannot
// be added to the present ones.
func (u Undo) Check(point *registry.RestorePoint, past, now catalog.Catalog) (ast.Definition, error) {
	subject := "restore point '" + point.Name + "'"
	def := past.Relation(u.Object.Name)
	namespace, _ := past.SplitName(u.As)
	switch taken := now.Relation(u.As); {
	case def == nil:
		return nil, rejection(fault.ObjectUnknown, subject+" has no "+u.Object.String(),
			"choose another point; SELECT * FROM nervix.restore_points lists them")
	case def.DefKind() != u.Object.Kind:
		return nil, rejection(fault.ObjectUnknown, subject+" has no "+u.Object.String(),
			"write "+def.DefKind().String()+" instead")
	case ast.IsLetters(def):
		return nil, rejection(fault.SQLUnsupported, "dead letters cannot be restored",
			"copy them to a table with INSERT INTO .. SELECT * FROM "+string(u.Object.Name)+" AT RESTORE POINT '"+point.Name+"'")
	case !now.HasNamespace(namespace):
		return nil, rejection(fault.QuerySchema, "the schema of "+u.Object.String()+" does not exist",
			"run CREATE SCHEMA "+namespace+" first, or restore it to another schema with AS")
	case taken != nil && !(u.Replaces && taken.DefKind() == ident.KindView):
		return nil, rejection(fault.ObjectExists, taken.DefKind().String()+" "+string(u.As)+" exists already",
			"restore it under another name with AS, or drop or rename the present one first")
	}
	return def, nil
}

// Revocation returns the statement that must follow the definition of the object in the same transaction, so
// that it has no grants, or nil. Default privileges would pass it to roles from which it was withheld.
func (u Undo) Revocation(d *registry.Domain) *ast.GrantPrivileges {
	var grantees []ast.Ident
	for g := range d.Grants.All() {
		if role := (ast.Ident{Name: g.Role}); g.Kind == ident.OnNewRelations && !slices.Contains(grantees, role) {
			grantees = append(grantees, role)
		}
	}
	if grantees == nil {
		return nil
	}
	return &ast.GrantPrivileges{
		Revoke: true, Privileges: ident.RelationPrivileges, On: ident.OnRelation,
		Names: []ast.Ident{{Name: u.As}}, Grantees: grantees,
	}
}

// Text returns the first line of the reply.
func (u Undo) Text(point *registry.RestorePoint) string {
	text := u.Object.String() + " restored"
	if u.As != u.Object.Name {
		text += " as " + string(u.As)
	}
	return text + " from restore point '" + point.Name + "'"
}

// ExpiryWarning returns the warning for a table or view that gets rows from a restore point and has a
// retention, and otherwise "". pastName is its name in the point. restored may be nil.
func ExpiryWarning(restored ast.Definition, pastName ident.Name, point string) string {
	if restored == nil || restored.Head().Retention == nil {
		return ""
	}
	return "its retention deletes the restored rows that have expired since; read them with SELECT * FROM " +
		string(pastName) + " AT RESTORE POINT '" + point + "'"
}

// Notices warns of the retention of a restored object. For an undropped one, it also lists the former
// grants, and what was dropped with it and is still missing. past is the domain of the point.
func (u Undo) Notices(point *registry.RestorePoint, past *registry.Domain, now catalog.Catalog) []registry.Notice {
	var list []registry.Notice
	if text := ExpiryWarning(now.Relation(u.As), u.Object.Name, point.Name); text != "" {
		list = append(list, registry.Notice{Kind: registry.NoticeWarning, Text: text})
	}
	if u.Point != nil {
		return list
	}
	var grants []string
	for _, g := range past.Grants.On(ident.Securable{Kind: ident.OnRelation, Name: u.Object.Name}) {
		g.Name = u.As
		grants = append(grants, grantText(g, past.Name))
	}
	list = append(list, formerGrants(grants)...)
	for _, key := range point.Dropped {
		other := ast.Object(key)
		if other == u.Object || other.Kind == ident.KindIndex || now.Find(other.In("")) != nil {
			continue
		}
		if other.Kind == ident.KindSchema {
			other.Name = ident.Name(strings.TrimSuffix(string(other.Name), ".")) // see ast.NamespaceRef
		}
		remedy := "create it again"
		if ast.IsSQL(other.Kind) {
			remedy = "UNDROP " + other.String() + " restores it"
		}
		text := other.String() + " was dropped with it; " + remedy
		list = append(list, registry.Notice{Kind: registry.NoticeCascade, Text: text})
	}
	return list
}

// FormerGrants returns a warning with the statements that grant the privileges on a dropped domain again.
func FormerGrants(point *Opened, as ident.Domain) []registry.Notice {
	var grants []string
	for _, user := range slices.Sorted(maps.Keys(point.Grants)) {
		grants = append(grants, "GRANT "+point.Grants[user].On(as)+" TO "+string(user))
	}
	for g := range point.Domain.Grants.All() {
		grants = append(grants, grantText(g, as))
	}
	return formerGrants(grants)
}

func formerGrants(statements []string) []registry.Notice {
	const maxListed = 100
	if len(statements) == 0 {
		return nil
	}
	if more := len(statements) - maxListed; more > 0 {
		statements = append(statements[:maxListed], fmt.Sprintf("and %d more", more))
	}
	text := "its grants are not restored; they were " + strings.Join(statements, "; ")
	return []registry.Notice{{Kind: registry.NoticeWarning, Text: text}}
}

// grantText returns the statement that makes a grant in a domain.
func grantText(g ident.Grant, domain ident.Domain) string {
	prefix, on := "", string(g.Name)
	switch g.Kind {
	case ident.OnSchema:
		on = "SCHEMA " + on
	case ident.OnDatabase:
		on = "DATABASE " + string(domain)
	case ident.OnNewRelations:
		prefix, on = "ALTER DEFAULT PRIVILEGES ", "TABLES"
		if g.Name != "" {
			prefix += "IN SCHEMA " + string(g.Name) + " "
		}
	}
	return prefix + "GRANT " + g.Privileges.String() + " ON " + on + " TO " + string(g.Role)
}

func rejection(code fault.Code, message, hint string) error {
	return fault.Diagnostics{{Stage: fault.StagePlan, Code: code, Message: message, Hint: hint}}
}
