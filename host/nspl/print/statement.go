// SPDX-License-Identifier: Apache-2.0

package print

import (
	"fmt"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Statement is the canonical text. The text of CREATE USER and ALTER USER holds the password: use Redacted for everything that is shown,
// logged or stored.
func Statement(stmt ast.Statement) string { return write(stmt, &printer{}) }

// Redacted is the canonical text with passwords masked. A masked text does not parse, so that nobody sets a mask as a password.
func Redacted(stmt ast.Statement) string { return write(stmt, &printer{redact: true}) }

// Masked is like Redacted, but also hides the values of CONFIG, OPTIONS and BRANCH VALUES, any of
// which may be confidential.
func Masked(stmt ast.Statement) string { return write(stmt, &printer{redact: true, mask: true}) }

func write(stmt ast.Statement, p *printer) string {
	switch s := stmt.(type) {
	case *ast.CreateDomain:
		p.createDomain(s)
	case *ast.CreateUser:
		p.createUser(s)
	case *ast.CreateSchema:
		p.createSchema(s)
	case *ast.CreateWire:
		p.createWire(s)
	case *ast.CreateCodec:
		p.createCodec(s)
	case *ast.CreateBranch:
		p.createBranch(s)
	case *ast.CreateRelay:
		p.createRelay(s)
	case *ast.CreateResource:
		p.line(0, "CREATE RESOURCE "+name(s.Name))
	case *ast.CreateClient:
		p.createClient(s)
	case *ast.CreateVhost:
		p.createVhost(s)
	case *ast.CreateEndpoint:
		p.createEndpoint(s)
	case *ast.CreateHashMap:
		p.createHashMap(s)
	case *ast.CreatePlacement:
		p.createPlacement(s)
	case *ast.CreateUDF:
		p.createUDF(s)
	case *ast.CreateFunction:
		p.createFunction(s)
	case *ast.CreateType:
		p.createType(s)
	case *ast.CreateRoutine:
		p.createRoutine(s)
	case *ast.CreateTable:
		p.createTable(s)
	case *ast.CreateView:
		p.createView(s)
	case *ast.CreateIndex:
		p.createIndex(s)
	case *ast.CreateMirror:
		p.createMirror(s)
	case *ast.QueryStatement:
		p.line(0, s.Query.Text.Value+format(s.Format))
	case ast.Definition:
		p.createNode(ast.KindOf(s.DefKind()), s)
	default:
		p.command(stmt)
	}
	return p.b.String()
}

// command prints the statements that take one line.
func (p *printer) command(stmt ast.Statement) {
	if p.privilegeCommand(stmt) {
		return
	}
	switch s := stmt.(type) {
	case *ast.Alter:
		p.alter(s)
	case *ast.Explain:
		keywords := explainKeywords(s.Analyze)
		if s.Verbose {
			keywords += "VERBOSE "
		}
		p.line(0, keywords+write(s.Statement, &printer{mask: p.mask})+format(s.Format))
	case *ast.DescribeTransaction:
		p.line(0, describeTransaction(s))
	case *ast.Rebind:
		p.rebind(s)
	case *ast.ResetState:
		p.reset(s)
	case *ast.Acknowledge:
		p.line(0, "ACKNOWLEDGE "+s.Kind.String()+" "+name(s.Name))
	case *ast.Replay:
		p.line(0, s.Text.Value)
	case interface{ AsWritten() string }:
		p.line(0, s.AsWritten())
	case *ast.ExplainView:
		p.line(0, explainKeywords(s.Analyze)+"VIEW "+name(s.Name)+format(s.Format))
	case *ast.ShowRelations:
		p.line(0, "SHOW "+s.Kind.Plural()+format(s.Format))
	case *ast.DescribeColumns:
		p.line(0, "DESCRIBE `"+string(s.Name.Name)+"`"+format(s.Format)) // a bare name could be read as a kind
	case *ast.ResetIngestor:
		p.line(0, "RESET INGESTOR "+name(s.Name))
	case *ast.RefreshMirror:
		p.line(0, "ALTER MIRROR "+name(s.Name)+" REFRESH")
	case *ast.VerifyMirror:
		p.verifyMirror(s)
	case *ast.ChangeNode:
		p.line(0, changeNode(s))
	case *ast.Relocate:
		p.line(0, relocate(s))
	case *ast.SetReplicas:
		p.line(0, setReplicas(s))
	case *ast.ReleaseDatabase:
		p.line(0, "RELEASE DATABASE "+name(s.Name))
	case *ast.AlterDomain:
		p.line(0, "ALTER DOMAIN SET PLACEMENT "+s.Placement.String())
	case *ast.Drop:
		p.line(0, drop(s))
	case *ast.ShowCreate:
		p.line(0, "SHOW CREATE "+s.Kind.String()+" "+name(s.Name))
	case *ast.ShowMaterialized:
		p.line(0, "SHOW RELAY "+name(s.Name)+" MATERIALIZED STATE"+format(s.Format))
	case *ast.Lookup:
		p.lookup(s)
	case *ast.Describe:
		p.describe(s)
	case *ast.DescribeDomain:
		p.describeDomain(s)
	case *ast.Upload:
		p.line(0, "UPLOAD RESOURCE "+name(s.Resource)+" VERSION "+text(s.Directory.Value))
		if s.Checksum != nil {
			p.line(2, "CHECKSUM "+text(s.Checksum.Value))
		}
	case *ast.Backup:
		p.line(0, backup(s))
	case *ast.Restore:
		p.line(0, restore(s))
	case *ast.RestoreRelation:
		p.line(0, restoreRelation(s))
	case *ast.CreateRestorePoint:
		p.line(0, "CREATE RESTORE POINT "+text(s.Name.Value))
	case *ast.DropRestorePoint:
		p.line(0, dropRestorePoint(s))
	case *ast.SetRestoreRetention:
		p.line(0, "ALTER DATABASE "+name(s.Database)+" SET restore_retention = "+text(s.Retention.Text))
	case *ast.PurgeDatabase:
		p.line(0, "PURGE DATABASE "+name(s.Name))
	case *ast.Undrop:
		p.line(0, undrop(s))
	case *ast.DescribeBackup:
		p.line(0, "DESCRIBE BACKUP "+text(s.Path.Value)+format(s.Format))
	case *ast.ListObjects:
		p.listObjects(s)
	case *ast.CreateSubscription:
		p.createSubscription(s)
	case *ast.DeleteSubscription:
		p.line(0, "DELETE SUBSCRIPTION "+name(s.Name))
	case *ast.Use:
		p.line(0, "USE "+name(s.Name))
	case *ast.SetConsistency:
		p.line(0, "SET consistency = "+s.Level())
	case *ast.ListDomains:
		p.line(0, "LIST DOMAINS")
	case *ast.Start:
		p.start(s)
	default:
		t := ast.TraitsOf(stmt)
		if t.Words == "" {
			panic(fmt.Sprintf("print: no form for %T", stmt))
		}
		if t.Format != nil {
			t.Words += format(*t.Format)
		}
		p.line(0, t.Words)
	}
}

// privilegeCommand prints a statement about users, roles or privileges, and reports whether stmt is one.
func (p *printer) privilegeCommand(stmt ast.Statement) bool {
	switch s := stmt.(type) {
	case *ast.AlterUser:
		p.line(0, "ALTER USER "+name(s.Name))
		p.password(s.Password)
	case *ast.CreateRole:
		p.createRole(s)
	case *ast.AlterRole:
		p.line(0, "ALTER ROLE "+quotedIfNeeded(s.Name)+p.roleOptions(s.RoleOptions))
	case *ast.SetSetting:
		p.line(0, settingChange(s.SettingChange))
	case *ast.SetDefault:
		p.line(0, setDefault(s))
	case *ast.SetConnectionLimit:
		p.line(0, "ALTER DATABASE "+name(s.Database)+connectionLimit(&s.Limit))
	case *ast.DropRole:
		p.line(0, dropRole(s))
	case *ast.GrantRole:
		p.line(0, grantOrRevoke(s.Revoke, nameList(s.Roles), s.Members))
	case *ast.GrantPrivileges:
		p.line(0, grantPrivileges(s))
	case *ast.ListGrants:
		p.line(0, "LIST GRANTS")
	case *ast.SetOwner:
		p.line(0, setOwner(s))
	case *ast.Grant:
		p.line(0, grant(s))
	default:
		return false
	}
	return true
}

func changeNode(s *ast.ChangeNode) string {
	switch {
	case s.Verb == ast.Rebalance:
		return "REBALANCE"
	case s.After != nil:
		return "ALTER CLUSTER SET REBALANCE AFTER " + s.After.Text
	case s.Verb == ast.AlterCluster:
		return "ALTER CLUSTER SET REBALANCE OFF"
	case s.Verb != ast.InviteNode:
		return string(s.Verb) + " NODE " + name(s.Name)
	case s.Valid != nil:
		return "INVITE NODE VALID " + s.Valid.Text
	}
	return "INVITE NODE"
}

func (p *printer) listObjects(s *ast.ListObjects) {
	words := "LIST " + s.Kind.Plural()
	if s.Definitions {
		words += " WITH DEFINITIONS"
	}
	if s.After != nil {
		words += " AFTER " + name(*s.After)
	}
	p.line(0, words)
}

func explainKeywords(analyze bool) string {
	if analyze {
		return "EXPLAIN ANALYZE "
	}
	return "EXPLAIN "
}
