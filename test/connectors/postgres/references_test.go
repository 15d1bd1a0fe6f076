// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"
)

func TestForeignKeysBetweenCopies(t *testing.T) {
	t.Parallel()
	for _, action := range []string{"CASCADE", "NO ACTION"} {
		t.Run(action, func(t *testing.T) {
			const tables = `CREATE TABLE users$S (k int PRIMARY KEY, mail text NOT NULL UNIQUE);
CREATE TABLE orders$S (k int PRIMARY KEY, up int REFERENCES users$S ON UPDATE CASCADE ON DELETE $A);
CREATE TABLE lines$S (k int PRIMARY KEY, up int REFERENCES orders$S ON DELETE $A);
CREATE TABLE tree$S (k int PRIMARY KEY, up int REFERENCES tree$S ON DELETE $A);`
			setup := strings.NewReplacer("$S", "", "$A", "CASCADE").Replace(tables) +
				strings.NewReplacer("$S", "_copy", "$A", action).Replace(tables) + `
CREATE TABLE notes (up int REFERENCES users_copy ON DELETE CASCADE);
INSERT INTO users VALUES (1, 'ann'), (2, 'bob'), (3, 'cy'); INSERT INTO orders VALUES (10, 1), (30, 3);
INSERT INTO lines VALUES (100, 10), (300, 30);
INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2), (4, NULL), (5, 6), (6, 5)`
			r := newReplica(t, setup, "users, orders, lines, tree")
			program := "CREATE TABLE users (k INT PRIMARY KEY, mail VARCHAR) FROM $SLOT SNAPSHOT TABLE 'users';"
			names := []string{"users", "orders", "lines", "tree"}
			for _, name := range names {
				if name != "users" {
					program += "CREATE TABLE " + name + " (k INT PRIMARY KEY, up INT) FROM $SLOT SNAPSHOT TABLE '" + name + "';"
				}
				program += "CREATE EMITTER " + name + "_copier FROM " + name + " $INTO '" + name + "_copy';"
			}
			r.apply(program + "START;")
			awaitCopies := func() {
				for _, name := range names {
					r.awaitEqual(name+"_copy", "TABLE "+name)
				}
			}
			awaitCopies()

			// The constraint makes the delete of the user precede the change of its order.
			r.query(`INSERT INTO notes VALUES (1); ALTER TABLE orders_copy ADD CONSTRAINT late CHECK (up <> 2);
UPDATE orders SET up = 2 WHERE up = 1; DELETE FROM users WHERE k = 1;
UPDATE tree SET up = 4 WHERE k = 2; DELETE FROM tree WHERE k IN (1, 5, 6)`)
			r.awaitPending(1, "users_copier", "orders_copier")
			r.query("ALTER TABLE orders_copy DROP CONSTRAINT late")
			awaitCopies()
			r.await("SELECT count(*) FROM notes", "0") // no emitter writes this table

			// The new row needs the unique value of the old one, to which an order still refers.
			r.query("UPDATE users SET k = 7 WHERE k = 2; DELETE FROM users WHERE k = 3")
			awaitCopies()
			r.awaitPending(0, "users_copier", "orders_copier", "lines_copier", "tree_copier")
		})
	}
}

func TestDeleteOfNullKeyDoesNotCascade(t *testing.T) {
	t.Parallel()
	r := newReplica(t, `CREATE TABLE users (k int PRIMARY KEY, team int); CREATE TABLE badges (k int PRIMARY KEY, up int);
CREATE TABLE teams_copy (team int UNIQUE, lead int UNIQUE);
CREATE TABLE badges_copy (k int PRIMARY KEY, up int REFERENCES teams_copy (lead) ON DELETE CASCADE);
INSERT INTO users VALUES (1, NULL); INSERT INTO badges VALUES (10, 1)`, "users, badges")
	r.apply(`CREATE TABLE users (k INT PRIMARY KEY, team INT) FROM $SLOT SNAPSHOT TABLE 'users';
CREATE TABLE badges (k INT PRIMARY KEY, up INT) FROM $SLOT SNAPSHOT TABLE 'badges';
CREATE VIEW teams AS SELECT team, min(k) AS lead FROM users GROUP BY team;
CREATE EMITTER teams_copier FROM teams $INTO 'teams_copy';
CREATE EMITTER badges_copier FROM badges $INTO 'badges_copy'; START;`)
	r.awaitEqual("badges_copy", "TABLE badges")

	r.query("DELETE FROM users")
	r.awaitPending(1, "teams_copier")
	r.awaitEqual("badges_copy", "TABLE badges")

	r.query("DELETE FROM badges")
	r.await("SELECT count(*) FROM teams_copy", "0")
}
