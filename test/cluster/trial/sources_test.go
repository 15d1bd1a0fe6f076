// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

const (
	// productsTable takes the name of the table.
	productsTable = `CREATE TABLE %[1]s (id bigint PRIMARY KEY, category text, price numeric(12,2));
		INSERT INTO %[1]s SELECT n, 'c' || n %% 12, n FROM generate_series(0, 199) g(n)`
	// reviewsTable has the columns that a mirror gives the collection reviews.
	reviewsTable = `CREATE TABLE crm_reviews (
		_id bigint PRIMARY KEY, product bigint, stars bigint, remark text, _extra text)`
	// readingsTable has the temperatures of the shops. The guest needs the last three columns.
	readingsTable = `CREATE TABLE readings (id bigint NOT NULL, shop bigint NOT NULL,
		location text NOT NULL, date timestamptz NOT NULL, temp_max double precision NOT NULL)`
	// clicksTable has the rows of the files that match clicksPattern in the file root.
	clicksTable   = "CREATE TABLE clicks (id bigint, page text)"
	clicksPattern = "clicks-*.csv"
)

// createSourceTables creates the table of the source, and one for each source in the reference.
func (tr *trial) createSourceTables() {
	tr.exec(tr.source.URL, fmt.Sprintf(productsTable, "products"), "CREATE PUBLICATION everything FOR ALL TABLES")
	for _, table := range []string{fmt.Sprintf(productsTable, "erp_products"), reviewsTable, readingsTable, clicksTable} {
		tr.reference.Run(table)
	}
}

// sqlSteps runs the script of each step as one transaction in PostgreSQL, and reconnects if necessary.
func sqlSteps(t *testing.T, url string, script func(step int) string) stepFunc {
	conn := nodes.Must(pgx.Connect(t.Context(), url))
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return func(step int) error {
		if conn.IsClosed() {
			next, err := pgx.Connect(t.Context(), url)
			if err != nil {
				return err
			}
			conn = next
		}
		_, err := conn.Exec(t.Context(), script(step))
		return err
	}
}

// changeProducts returns idempotent scripts that delete one product and upsert another.
func changeProducts(table string) func(step int) string {
	return func(step int) string {
		return fmt.Sprintf(`DELETE FROM %[1]s WHERE id = %[2]d;
			INSERT INTO %[1]s (id, category, price) VALUES (%[3]d, 'c%[4]d', %[5]d.25)
			ON CONFLICT (id) DO UPDATE SET category = excluded.category, price = excluded.price`,
			table, step*3%50, step*7%200, step%12, step%89)
	}
}

// readingsOf returns the records of a step as JSON.
func readingsOf(step int) (records []string) {
	const perStep, shops = 20, 8
	for id := step * perStep; id < (step+1)*perStep; id++ {
		date := time.Date(2026, 1, 1, 0, 0, id, 0, time.UTC).Format(time.RFC3339)
		records = append(records, fmt.Sprintf(`{"id":%d,"shop":%d,"location":"shop %[2]d","date":%q,"temp_max":%d}`,
			id, id%shops, date, id%41))
	}
	return records
}

// produceReadings relies on the client, which retries without limit and without duplicates.
func produceReadings(ctx context.Context, producer *kgo.Client) stepFunc {
	return func(step int) error {
		var records []*kgo.Record
		for i, value := range readingsOf(step) {
			records = append(records, &kgo.Record{Topic: "readings", Key: fmt.Append(nil, i), Value: []byte(value)})
		}
		return producer.ProduceSync(ctx, records...).FirstErr()
	}
}

func insertReadings(step int) string {
	records := strings.Join(readingsOf(step), ",")
	return "INSERT INTO readings SELECT * FROM json_populate_recordset(NULL::readings, '[" + records + "]')"
}

// A reviewChange deletes one review, and then upserts another.
type reviewChange struct {
	deleted, id, product, stars int
	remark                      string
}

func reviewChangeOf(step int) reviewChange {
	return reviewChange{step * 3 % 40, step * 7 % 100, step * 11 % 200, 1 + step%5, fmt.Sprint("remark ", step)}
}

// startMongoWriter starts testdata/mongo_writer.py. Its steps are idempotent.
func (tr *trial) startMongoWriter() stepFunc {
	send := startSessions(tr.t, 1, servers.Python(tr.t), "testdata/mongo_writer.py", tr.mongoURL())[0]
	return func(step int) error {
		c := reviewChangeOf(step)
		deletion := fmt.Sprintf(`{"q":{"_id":%d},"limit":1}`, c.deleted)
		upsert := fmt.Sprintf(`{"q":{"_id":%d},"u":{"product":%d,"stars":%d,"remark":%q},"upsert":true}`,
			c.id, c.product, c.stars, c.remark)
		return send(`[{"delete":"reviews","deletes":[` + deletion + `]},{"update":"reviews","updates":[` + upsert + `]}]`)
	}
}

func changeReviews(step int) string {
	c := reviewChangeOf(step)
	return fmt.Sprintf(`DELETE FROM crm_reviews WHERE _id IN (%[1]d, %[2]d);
		INSERT INTO crm_reviews VALUES (%[2]d, %[3]d, %[4]d, '%[5]s')`, c.deleted, c.id, c.product, c.stars, c.remark)
}

// writeClicks writes a file with one click for each step. A file appears only when it is complete.
func writeClicks(fileRoot string) stepFunc {
	return func(step int) error {
		partial := filepath.Join(fileRoot, "clicks.partial")
		err := os.WriteFile(partial, fmt.Appendf(nil, "id,page\n%d,/%d\n", step, step%5), 0o644)
		if err != nil {
			return err
		}
		return os.Rename(partial, filepath.Join(fileRoot, fmt.Sprintf("clicks-%06d.csv", step)))
	}
}

func insertClicks(step int) string {
	return fmt.Sprintf("INSERT INTO clicks VALUES (%d, '/%d')", step, step%5)
}
