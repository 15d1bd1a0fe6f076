// SPDX-License-Identifier: Apache-2.0

package trial

import "fmt"

// createClients gives a database the clients of the source and the warehouse.
func (tr *trial) createClients(database string) {
	tr.exec(tr.adminURL(database),
		fmt.Sprintf("CREATE CLIENT erp TYPE POSTGRES CONFIG {'addr' = '%s'}", tr.source.URL),
		fmt.Sprintf("CREATE CLIENT warehouse TYPE POSTGRES CONFIG {'addr' = '%s'}", tr.warehouse.URL))
}

// createSupply defines the database of the second team, with the mirror of PostgreSQL.
func (tr *trial) createSupply() {
	tr.createClients("supply")
	tr.exec(tr.engineerURL("supply"),
		"CREATE MIRROR erp FROM POSTGRES erp SLOT 'supply' PUBLICATION 'everything' TO POSTGRES warehouse")
	tr.createView("supply", "price_list", "SELECT id, category, price FROM erp_products")
}

// mirrorMongoDB adds the second mirror, and a view that joins the two.
func (tr *trial) mirrorMongoDB() {
	tr.exec(tr.adminURL("supply"),
		fmt.Sprintf("CREATE CLIENT crm TYPE PLUGIN 'mongodb' CONFIG {'addr' = '%s'}", tr.mongoURL()))
	tr.exec(tr.engineerURL("supply"), "CREATE MIRROR crm FROM PLUGIN crm TO POSTGRES warehouse")
	tr.relations["supply"] = append(tr.relations["supply"], "crm_reviews")
	tr.createView("supply", "ratings", `SELECT category, count(*) AS n, sum(stars) AS stars, max(remark) AS remark
		FROM crm_reviews r JOIN erp_products p ON p.id = r.product GROUP BY category`)
}

// repairMirrors clears the marks that the copies get when supply returns to an earlier state.
func (tr *trial) repairMirrors() {
	for _, mirror := range []string{"erp", "crm"} {
		tr.t.Log(tr.exec(tr.engineerURL("supply"), "VERIFY MIRROR "+mirror+" REPAIR"))
	}
}

func (tr *trial) mongoURL() string {
	return "mongodb://" + tr.mongo.Addr + "/crm?directConnection=true"
}
