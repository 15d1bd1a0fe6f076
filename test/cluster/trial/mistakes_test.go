// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// mistakeKinds are made in turn. Each is undone as the manual describes, while the load continues. The
// reference never sees them.
var mistakeKinds = []phase{
	{"a mistaken UPDATE without WHERE", (*trial).resetAccounts},
	{"a mistaken DROP TABLE", (*trial).dropOrders},
	{"a mistaken deployment", (*trial).loseTotals},
	{"a mistaken DROP DATABASE", (*trial).dropSupply},
}

// mistakeSchedule says which mistake is next, and when.
type mistakeSchedule struct {
	kinds []phase
	made  int
	due   time.Time
}

// makeDueMistake makes the next mistake if its time has come.
func (tr *trial) makeDueMistake() {
	if len(tr.mistakes.kinds) > 0 && time.Now().After(tr.mistakes.due) {
		tr.makeMistake()
	}
}

// makeMistake makes the next mistake. The one after it is due in ten minutes if the trial takes two hours.
func (tr *trial) makeMistake() {
	s := &tr.mistakes
	kind := s.kinds[s.made%len(s.kinds)]
	s.made++
	s.due = time.Now().Add(max(*duration/12, 3*time.Minute))
	tr.run(kind.name, kind.run)
}

// pointTakenBy calls a function that must take a restore point in shop, and returns the name of that.
func (tr *trial) pointTakenBy(mistake func()) string {
	const newest = `SELECT name FROM nervix.restore_points WHERE created_by IS NOT NULL
		ORDER BY created_at DESC LIMIT 1`
	before := tr.exec(tr.engineerURL("shop"), newest)
	mistake()
	point := tr.exec(tr.engineerURL("shop"), newest)
	if point == before {
		tr.t.Fatal("the mistake has taken no restore point")
	}
	return point
}

// resetAccounts zeroes every account, and later adds the lost amounts to what the payments have moved since.
// The result is right only if the point has exactly the rows that the UPDATE replaced.
func (tr *trial) resetAccounts() {
	url := tr.engineerURL("shop")
	point := tr.pointTakenBy(func() { tr.exec(url, "UPDATE accounts SET cents = 0") })
	tr.load.awaitProgress()
	tr.exec(url, `UPDATE accounts SET cents = accounts.cents + old.cents
		FROM accounts AT RESTORE POINT '`+point+`' old WHERE old.id = accounts.id`)
}

// dropOrders drops a table of the application with its views and their emitter. Its transactions fail
// until the table and its grants are back.
func (tr *trial) dropOrders() {
	url := tr.engineerURL("shop")
	tr.exec(url, "DROP TABLE orders CASCADE")
	time.Sleep(*duration / 240)
	tr.exec(url, "UNDROP TABLE orders")
	remaining := strings.Fields(tr.exec(url, "SELECT name FROM nervix.relations"))
	for _, name := range tr.relations["shop"] {
		if !slices.Contains(remaining, name) {
			tr.exec(url, "UNDROP VIEW "+name)
		}
	}
	tr.exec(url, tableGrants["shop"]...)
	tr.exec(tr.warehouse.URL, "TRUNCATE sales")
	tr.exec(url, salesEmitter)
}

// loseTotals deploys a wrong query for the view hits, after the files that it has counted are deleted.
func (tr *trial) loseTotals() {
	t, url := tr.t, tr.engineerURL("shop")
	counted := nodes.Must(filepath.Glob(filepath.Join(tr.Root, clicksPattern)))
	tr.checkResults()
	for _, file := range counted {
		nodes.NoError(t, os.Remove(file))
	}

	dir := t.TempDir()
	wrongQuery := strings.Replace(hitsQuery, "GROUP BY", "WHERE id IS NULL GROUP BY", 1)
	nodes.WriteFile(t, filepath.Join(dir, "shop.sql"), []byte("USE shop; CREATE VIEW hits AS "+wrongQuery+";"))
	point := tr.pointTakenBy(func() { nodes.Nervix(t, tr.node(), dir, "apply", "shop.sql").Must(t) })
	tr.load.awaitProgress()
	nodes.Equal(t, tr.exec(url, "SELECT count(*) FROM hits"), "0")
	tr.exec(url, "RESTORE VIEW hits FROM RESTORE POINT '"+point+"'")
}

// dropSupply drops the database of the mirrors, while their sources keep changing.
func (tr *trial) dropSupply() {
	tr.exec(tr.adminURL("postgres"), "DROP DATABASE supply")
	tr.load.awaitProgress(tr.load.analysts[slices.Index(databases, "supply")])
	tr.exec(tr.adminURL("postgres"), "UNDROP DATABASE supply")
	tr.exec(tr.adminURL("supply"), "START KEEP STATE")
	tr.grantRoles("supply")
	tr.repairMirrors()
}
