// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/query/activity"
)

// A Session is what a statement knows about its client.
type Session struct {
	// User is the current role, and SessionUser the one who has logged in.
	User, SessionUser, Database string
	ProcessID                   uint32
	Settings                    Settings
	// PostgresDialect is set if the database has that dialect.
	PostgresDialect bool
	// Locks is nil if the session cannot hold any.
	Locks Locks
	// AllowsEffects is set if the statement may call functions that change the session.
	AllowsEffects bool
	// SearchPath returns the schemas in that setting that exist. If it is nil, that is only public.
	SearchPath func() []string
	// Definitions returns what the user may see. A Reader calls it at most once, and only if it
	// reads the catalog.
	Definitions func(context.Context) (*Definitions, error)
	// Activity returns the sessions of the cluster, without the fields that the user may not see.
	Activity func(context.Context) ([]activity.Status, error)
	// List returns the status of the relations, sources or sinks of the database.
	List func(context.Context, describe.Listing) ([]describe.Summary, error)
	// RestorePoints returns those of the database, or else those of all dropped databases.
	RestorePoints func(ctx context.Context, dropped bool) ([]RestorePoint, error)
	// LastValue returns the last value of a sequence, whose name has its schema. known is false if it has had
	// none, or the user may not read it.
	LastValue func(ctx context.Context, sequence string) (last int64, known bool, err error)
	// MemoryLimit bounds the bytes of the definitions, and of each relation. Zero means 256 MiB.
	MemoryLimit int64
}

// Settings are the run-time parameters of a session. Their names ignore case.
type Settings interface {
	// Get returns what SHOW would, or an error if there is no such setting.
	Get(name string) (string, error)
	// Set changes a setting, until the end of the transaction if local is true.
	Set(name, value string, local bool) error
	// Names lists the settings.
	Names() []string
}

// Definitions are the objects that one user may see from one database.
type Definitions struct {
	Databases []string
	// DatabaseRules has those of the Databases. Only the defaults of all roles, and of those in Roles, are shown.
	DatabaseRules map[string]ident.LoginRules
	Roles         []Role
	Relations     []Relation
	Functions     []Function
	Enums         []*ast.CreateType
	// Schemas has those of CREATE SCHEMA. TemporarySchema is empty unless the session has temporary
	// objects. The name of a relation or index in one of these starts with the schema and a dot.
	Schemas         []string
	TemporarySchema string
	// CanWrite is set if the user may change the definitions.
	CanWrite bool
	// Privileges returns what a role of Roles, or ident.Public, may do with a relation. Grants returns those
	// on a securable that the user may see. Either may be nil.
	Privileges func(role, relation ident.Name) ident.Privileges
	Grants     func(on ident.Securable) []ident.Grant
	// HasRight reports whether a role of Roles has a right on a database. It may be nil.
	HasRight func(role ident.Name, right ident.Right, database ident.Domain) bool
	// MayAssume reports whether a role of Roles may act as another. It may be nil.
	MayAssume func(member, role ident.Name) bool
}

// A Role is a user, or a group of them.
type Role struct {
	Name               string
	Superuser, NoLogin bool
	// ValidUntil is zero if the password never expires.
	ValidUntil time.Time
	MemberOf   []ident.Name
	LoginRules ident.LoginRules
}

// A Relation is a table or view.
type Relation struct {
	Name string
	Kind RelationKind
	// Hidden is set if the user may know only its name and kind.
	Hidden  bool
	Columns []Column
	// Key has the positions in Columns of the primary key. KeyName may be empty.
	Key         []int
	KeyName     string
	Indexes     []Index
	Checks      []Check
	ForeignKeys []ForeignKey
	Writable    bool
	Labels      ast.Labels
	// Query is the text of a view, and Reads names the relations in it.
	Query string
	Reads []string
}

// RelationKind has the values of pg_class.relkind.
type RelationKind string

// The kinds of relations.
const (
	Table            RelationKind = "r"
	View             RelationKind = "v"
	MaterializedView RelationKind = "m"
	// Sequence is one of CREATE SEQUENCE. Its only column has the Identity.
	Sequence RelationKind = "S"
)

// A Column belongs to a relation, or is a parameter of a function.
type Column struct {
	Name    string
	Type    types.Type
	NotNull bool
	// OID and Modifier, unless they are 0, override those that follow from Type.
	OID      uint32
	Modifier int32
	// WholeSeconds marks a timestamp(0) or time(0), whose modifier is 0.
	WholeSeconds bool
	// Enum names the type of the column or of its elements, if that is one of Definitions.Enums.
	Enum ident.Name
	// Default is SQL, or empty. With Generated, it computes every value.
	Default   string
	Generated bool
	// Identity is nil unless the column has a sequence. Sequence is the name of that.
	Identity *ast.Identity
	Sequence string
}

// An Index orders a relation by the columns at the given positions.
type Index struct {
	Name    string
	Columns []int
	Labels  ast.Labels
	// Constraint means that a unique index is also listed as a constraint.
	Unique, Constraint bool
}

// A Check is a CHECK constraint. Its condition is SQL.
type Check struct{ Name, Condition string }

// A ForeignKey is not enforced. Name is never empty.
type ForeignKey = ast.ForeignKey

// A Function is defined by a user.
type Function struct {
	Name, Language string
	Parameters     []Column
	// Results has one column, unless ReturnsTable is set.
	Results      []Column
	ReturnsTable bool
	// Routine is set for a function in SQL. Its Name then starts with its schema, like that of a relation.
	Routine *ast.CreateRoutine
}
