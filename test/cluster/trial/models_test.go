// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"fmt"
	"regexp"
	"strings"
)

// modelKinds are repeated in sets until there are enough models. $n differs between the sets, and
// @name reads a model of the same set.
var modelKinds = []struct{ name, query string }{
	{"sales", "SELECT shop, count(*) AS n, sum(amount) AS total FROM orders WHERE amount > $n GROUP BY shop"},
	{"climate", `SELECT shop, count(*) AS n, sum(id) AS ids, max(temp_max)::bigint AS peak
		FROM readings WHERE temp_max >= $n GROUP BY shop`},
	{"margins", `SELECT category, sum(amount - price) AS margin, count(DISTINCT account) AS buyers
		FROM orders o JOIN erp_products p ON p.id = o.product WHERE amount > $n GROUP BY category`},
	{"shops", "SELECT s.shop, total, peak, c.n FROM @sales s LEFT JOIN @climate c ON c.shop = s.shop"},
	{"largest", `SELECT id, shop, place FROM (
		SELECT id, shop, row_number() OVER (PARTITION BY shop ORDER BY amount DESC, id) AS place FROM orders
		) ranked WHERE place <= 3 + $n`},
	{"unsold", `SELECT id, price FROM erp_products p
		WHERE NOT EXISTS (SELECT 1 FROM orders o WHERE o.product = p.id AND status = 'paid' AND amount > $n)`},
	{"debtors", `SELECT a.id, cents, max(amount) AS largest
		FROM accounts a JOIN orders o ON o.account = a.id WHERE cents + $n < 0 GROUP BY a.id, cents`},
	{"prices", "SELECT category, min(price) AS low, max(price) AS high FROM erp_products WHERE id > $n GROUP BY category"},
	{"returned", "SELECT id, upper(status) AS status, amount FROM orders WHERE status = 'returned' AND amount > $n"},
	{"takings", `SELECT shop, count(*) AS n, sum(cents) AS cents, min(paid_at) AS since
		FROM payments WHERE cents > $n GROUP BY shop`},
	{"spenders", `SELECT account, sum(cents) AS cents FROM payments WHERE cents > 9000 + $n
		GROUP BY account HAVING count(*) > 1`},
	{"summary", `SELECT 'sales' AS figure, sum(total) AS total FROM @shops
		UNION ALL SELECT 'margin', sum(margin) FROM @margins`},
}

var modelReference = regexp.MustCompile(`@(\w+)`)

// writeModel writes a model with a value for $n to the project, and defines it in the reference.
func (tr *trial) writeModel(index, n int) (name string) {
	kind, suffix := modelKinds[index%len(modelKinds)], fmt.Sprint("_", index/len(modelKinds))
	name = kind.name + suffix
	query := strings.ReplaceAll(kind.query, "$n", fmt.Sprint(n))
	tr.project.Write("models/"+name+".sql", modelReference.ReplaceAllString(query, "{{ ref('${1}"+suffix+"') }}"))
	tr.reference.Run("CREATE OR REPLACE VIEW " + name + " AS " + modelReference.ReplaceAllString(query, "${1}"+suffix))
	return name
}

// createModels adds the models with the indexes from first to end, exclusive.
func (tr *trial) createModels(first, end int) {
	for i := first; i < end; i++ {
		tr.relations["shop"] = append(tr.relations["shop"], tr.writeModel(i, i/len(modelKinds)))
	}
	tr.project.Run(tr.engineerURL("shop"), "run")
}

// changeModels changes a model over each input, and runs the whole project.
func (tr *trial) changeModels() {
	for i := range 3 {
		tr.writeModel(i, 10+tr.round%10)
	}
	tr.project.Run(tr.engineerURL("shop"), "run")
}
