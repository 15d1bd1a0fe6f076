// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// These errors are in the classes of bad data, but no value of the row causes them.
func TestFaultsOfTheTableSkipNoRows(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, "CREATE TABLE t (n int, k int, id serial PRIMARY KEY, extra int);")
	p := start(t, addr(db.url), "", "'t'")
	for i, step := range []struct{ fault, detail, repair string }{
		{"ALTER TABLE t ALTER extra SET NOT NULL", `"extra"`, "ALTER TABLE t ALTER extra SET DEFAULT 0"},
		{
			"INSERT INTO t (id) SELECT generate_series(1000, 1999); SELECT setval('t_id_seq', 1000)",
			"setval", "DELETE FROM t WHERE n IS NULL",
		},
		{"SELECT setval('t_id_seq', 2147483647)", "2200H", "ALTER SEQUENCE t_id_seq AS bigint; SELECT setval('t_id_seq', 5000)"},
		{"SELECT setval('t_id_seq', 2147483647)", "too narrow", "ALTER TABLE t ALTER id TYPE bigint"},
	} {
		db.query(step.fault)
		p.feed(1)
		p.await("ERROR", step.detail)
		db.query(step.repair)
		db.await("SELECT count(n) FROM t", string(rune('1'+i)))
	}
}

func TestFaultsOfASequenceBehindTriggersAndPartitions(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, `CREATE TABLE t (n int, k int, id serial PRIMARY KEY, at timestamptz) PARTITION BY RANGE (id);
CREATE TABLE rest PARTITION OF t DEFAULT;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.at = now(); RETURN NEW; END';
CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON rest FOR EACH ROW EXECUTE FUNCTION touch();
INSERT INTO t (id) SELECT generate_series(1, 1000);`)
	p := start(t, addr(db.url), "", "'t'")
	p.feed(1)
	p.await("ERROR", "setval")
	db.query("ALTER SEQUENCE t_id_seq AS bigint RESTART 2147483648")
	p.await("ERROR", "too narrow")
	db.query("ALTER SEQUENCE t_id_seq RESTART 2000")
	db.await("SELECT count(n) FROM t", "1")
}

func TestConflictClauseDoesNotHideALaggingSequence(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ columns, clause string }{
		{"id serial PRIMARY KEY", "DO NOTHING"},
		{"id int GENERATED ALWAYS AS IDENTITY UNIQUE, UNIQUE (n)", "DO NOTHING"},
		{"id serial, shard int DEFAULT 0, PRIMARY KEY (shard, id)", "DO NOTHING"},
		{"id serial PRIMARY KEY", "('id') DO NOTHING"},
		{"id serial PRIMARY KEY", "('id') DO UPDATE"},
	} {
		t.Run(test.columns+" "+test.clause, func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t, "CREATE TABLE t (n int, k int, "+test.columns+");"+
				"INSERT INTO t (id) OVERRIDING SYSTEM VALUE SELECT generate_series(1, 1000);")
			p := start(t, addr(db.url), "", "'t' ON CONFLICT "+test.clause)
			p.feed(3)
			p.await("ERROR", "setval")
			db.query("SELECT setval('t_id_seq', 2000)")
			db.await("SELECT count(n), count(*) FROM t", "3|1003")
		})
	}
}

func TestDoNothingSkipsConflictsOnAllKeysButGeneratedOnes(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, `CREATE TABLE t (id serial PRIMARY KEY, n int UNIQUE, k int, j int, EXCLUDE (j WITH =));
CREATE UNIQUE INDEX ON t (abs(k));`)
	insertOnly := db.as(rolePassword)
	db.query("GRANT INSERT ON t TO " + db.schema + "; GRANT USAGE ON t_id_seq TO " + db.schema)
	const input = `{"n":1,"k":1,"j":1}
{"n":1,"k":2,"j":2}
{"n":3,"k":-1,"j":3}
{"n":4,"k":4,"j":1}
{"n":5,"k":5,"j":5}
`
	for _, url := range []string{db.url, insertOnly} {
		db.query("TRUNCATE t")
		if failures := run(t, url, "n I64, k I64, j I64", "'t' ON CONFLICT DO NOTHING", input); failures != "" {
			t.Error(failures)
		}
		db.want("SELECT n FROM t ORDER BY id", "1\n5")
	}
}

// Each trigger fails for row 2 alone, in a way that looks like a fault of the table.
func TestFailuresInTriggersRejectOneRow(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ when, body, code string }{
		{"AFTER", "INSERT INTO audit VALUES (NEW.k); RETURN NEW;", "23502"},
		{"BEFORE", "NEW.note = NEW.k; RETURN NEW;", "23502"},
		{"BEFORE", "NEW.id = coalesce(NEW.k, 1); RETURN NEW;", "23505"},
		{"BEFORE", "IF NEW.k > 0 THEN RETURN NEW; END IF;", "2F005"},
	} {
		db := newDatabase(t, `CREATE TABLE t (n int, k int, id serial PRIMARY KEY, note int NOT NULL DEFAULT 0);
CREATE TABLE audit (note int NOT NULL);
CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN `+test.body+` END';
CREATE TRIGGER f `+test.when+` INSERT ON t FOR EACH ROW EXECUTE FUNCTION f();`)
		failures := run(t, db.url, "n I64, k I64 OPTIONAL", "'t'", `{"n":1,"k":1}`+"\n"+`{"n":2}`+"\n"+`{"n":3,"k":3}`+"\n")
		if !strings.Contains(failures, test.code) {
			t.Errorf("%s: the failures are %s", test.body, failures)
		}
		db.want("SELECT n FROM t ORDER BY n", "1\n3")
	}
}

func TestSinkThatRejectsEveryRowIsFailing(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, "CREATE TABLE t (n int, k int) PARTITION BY RANGE (n);")
	p := start(t, addr(db.url), "", "'t'")
	p.feed(5)
	p.await("ERROR", "rejects every row", "23514")
	w := nodes.NewWorkspace(t)
	w.Node = p.node
	if status := w.Nervix("status").Stdout; !strings.Contains(status, "failing: ") || strings.Contains(status, "blocked: ") {
		t.Errorf("nervix status:\n%s", status)
	}
	db.query("CREATE TABLE rest PARTITION OF t DEFAULT")
	p.feed(1)
	p.await("OK")
}

func TestModesThatIgnoreTheHostName(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, plainTable)
	mode := func(name string) string { return addr(strings.Replace(db.url, "disable", name, 1)) }
	start(t, mode("require"), "", "'t'").feed(1)
	start(t, mode("verify-ca")+", 'tls_ca_file' = '"+db.CA+"'", "", "'t'").feed(2)
	db.await(counts, "3|2")
	db.await(db.sessions("pid IN (SELECT pid FROM pg_stat_ssl WHERE ssl)"), "2")
}

func TestCheckWarnsOfModeRequire(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	w.Write("p.nspl", `CREATE DOMAIN d; USE d;
CREATE CLIENT a TYPE POSTGRES CONFIG {'addr' = 'postgres://u@127.0.0.1/d?sslmode=require'};
CREATE CLIENT b TYPE POSTGRES CONFIG {'addr' = 'postgres://u@127.0.0.1/d?sslmode=require', 'tls_ca_file' = '/ca'};
CREATE CLIENT c TYPE POSTGRES CONFIG {'addr' = 'postgres://u@127.0.0.1/d?sslmode=verify-ca', 'tls_ca_file' = '/ca'};`)
	got := w.Nervix("check", "p.nspl").Must(t)
	inOrder := regexp.MustCompile(`(?s)accepts any server's certificate.*but not the server's name`)
	if strings.Count(got, "warning[") != 2 || !inOrder.MatchString(got) {
		t.Error(got)
	}
}
