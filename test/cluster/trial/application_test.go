// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	// clerkCount is the number of concurrent sessions of the application. They reach 100 commits a second
	// only if a transaction takes less than 800 ms.
	clerkCount = 80
	// rowsPerClerk is the number of accounts of each clerk, and that of its orders.
	rowsPerClerk = 25
	// paymentPeriod is the resolution of the times of payments. Between two expiries, the cluster and the
	// reference have the same payments for long enough to compare them.
	paymentPeriod = 10 * time.Second
)

// A transaction is one step of a clerk. It stores its number in the table progress, and has one of three
// kinds in turn:
//
//   - "order" deletes the clerk's oldest order, and inserts a new one.
//   - "payment" moves money between two accounts, and inserts a payment.
//   - "status" updates an order.
//
// No two clerks write the same row, so a healthy cluster has no reason to fail a transaction. Clerk 3 has
// the accounts 75 to 99, and at first the orders 83, 163, .. 2003. Its step 1 replaces 83 with 2083.
type transaction struct {
	Kind                                string
	Clerk, Step                         int
	Buyer, Seller, Cents, Product, Shop int
	OldOrder, ChangedOrder, NewOrder    int
	Status                              string
	PaidAt                              time.Time
}

// oldestOrder returns the id of a clerk's oldest order after a step.
func oldestOrder(clerk, step int) int { return (1+(step+2)/3)*clerkCount + clerk }

// A clerk makes the transactions of one session.
type clerk struct {
	number int
	// began has the time of each step, since a transaction must be the same when it is repeated.
	began []time.Time
}

// transaction returns the transaction of a step, which is an earlier one or the next.
func (c *clerk) transaction(step int) transaction {
	if step > len(c.began) {
		c.began = append(c.began, time.Now())
	}
	draw := rand.New(rand.NewPCG(uint64(c.number), uint64(step)))
	order := func(place int) int { return oldestOrder(c.number, step-1) + place*clerkCount }
	accounts := draw.Perm(rowsPerClerk)
	return transaction{
		Kind: []string{"order", "payment", "status"}[(step-1)%3], Clerk: c.number, Step: step,
		Buyer: c.number*rowsPerClerk + accounts[0], Seller: c.number*rowsPerClerk + accounts[1],
		Cents: 1 + draw.IntN(9999), Product: draw.IntN(200), Shop: draw.IntN(8),
		OldOrder: order(0), ChangedOrder: order(draw.IntN(rowsPerClerk)), NewOrder: order(rowsPerClerk),
		Status: []string{"paid", "sent", "returned"}[draw.IntN(3)],
		PaidAt: c.began[step-1].UTC().Truncate(paymentPeriod),
	}
}

// script returns a step as SQL for the reference.
func (c *clerk) script(step int) string {
	tx := c.transaction(step)
	progress := fmt.Sprintf("UPDATE progress SET step = %d WHERE id = %d;", step, c.number)
	switch tx.Kind {
	case "order":
		return progress + fmt.Sprintf(`DELETE FROM orders WHERE id = %d;
			INSERT INTO orders VALUES (%d, %d, %d, %d, %d / 100.0, 'new')`,
			tx.OldOrder, tx.NewOrder, tx.Buyer, tx.Product, tx.Shop, tx.Cents)
	case "payment":
		return progress + fmt.Sprintf(`UPDATE accounts SET cents = cents - %[1]d WHERE id = %[2]d;
			UPDATE accounts SET cents = cents + %[1]d WHERE id = %[3]d;
			INSERT INTO payments VALUES (%[4]d, %[2]d, %[5]d, %[1]d, '%[6]s')`,
			tx.Cents, tx.Buyer, tx.Seller, tx.NewOrder, tx.Shop, tx.PaidAt.Format(time.RFC3339))
	default:
		return progress + fmt.Sprintf("UPDATE orders SET status = '%s' WHERE id = %d", tx.Status, tx.ChangedOrder)
	}
}

// startApplication builds and starts testdata/application, and returns a job for each clerk.
func (tr *trial) startApplication(referenceURL string) (jobs []*job) {
	program := filepath.Join(tr.t.TempDir(), "application")
	nodes.Pipe(tr.t, "", "env", "GOWORK=off", "go", "-C", "testdata/application", "build", "-o", program, ".")
	sessions := startSessions(tr.t, clerkCount, program, strconv.Itoa(clerkCount))
	for number, send := range sessions {
		c, attempt := &clerk{number: number}, number
		jobs = append(jobs, &job{
			name:     "the application",
			interval: time.Duration(clerkCount * float64(time.Second) / *commitRate),
			toCluster: func(step int) error {
				attempt++
				request := nodes.Must(json.Marshal(c.transaction(step)))
				return send(tr.userURL("shop_application", "shop", attempt) + " " + string(request))
			},
			toReference: sqlSteps(tr.t, referenceURL, c.script),
		})
	}
	return jobs
}
