// SPDX-License-Identifier: Apache-2.0

// Command application is a shop that writes through GORM, with a session for each clerk.
//
// Its argument is the number of clerks. A request has the URL of a database and a transaction as JSON; see
// startSessions and transaction in the test. After an error, the request can be repeated. The program
// exits if an acknowledged transaction is missing.
package main

import (
	"bufio"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// Progress has the last step of a clerk.
type Progress struct {
	ID   int `gorm:"primaryKey;autoIncrement:false"`
	Step int
}

// TableName keeps GORM from using the plural.
func (Progress) TableName() string { return "progress" }

// Account is a row of accounts.
type Account struct {
	ID    int `gorm:"primaryKey;autoIncrement:false"`
	Cents int
}

// Order is a row of orders.
type Order struct {
	ID                     int `gorm:"primaryKey;autoIncrement:false"`
	Account, Product, Shop int
	Amount, Status         string
}

// Payment is a row of payments.
type Payment struct {
	ID                   int `gorm:"primaryKey;autoIncrement:false"`
	Account, Shop, Cents int
	PaidAt               time.Time
}

type transaction struct {
	Kind                                string
	Clerk, Step                         int
	Buyer, Seller, Cents, Product, Shop int
	OldOrder, ChangedOrder, NewOrder    int
	Status                              string
	PaidAt                              time.Time
}

func (t transaction) apply(db *gorm.DB) error {
	advanced := db.Model(&Progress{}).Where("id = ? AND step = ?", t.Clerk, t.Step-1).Update("step", t.Step)
	if advanced.Error != nil {
		return advanced.Error
	}
	if advanced.RowsAffected == 0 {
		return t.checkCommitted(db)
	}

	switch t.Kind {
	case "order":
		var old Order
		if err := db.Take(&old, t.OldOrder).Error; err != nil {
			return err
		}
		if err := db.Delete(&old).Error; err != nil {
			return err
		}
		amount := fmt.Sprintf("%d.%02d", t.Cents/100, t.Cents%100)
		return db.Create(&Order{t.NewOrder, t.Buyer, t.Product, t.Shop, amount, "new"}).Error
	case "payment":
		if err := addCents(db, t.Buyer, -t.Cents); err != nil {
			return err
		}
		if err := addCents(db, t.Seller, t.Cents); err != nil {
			return err
		}
		return db.Create(&Payment{t.NewOrder, t.Buyer, t.Shop, t.Cents, t.PaidAt}).Error
	default:
		return db.Model(&Order{ID: t.ChangedOrder}).Update("status", t.Status).Error
	}
}

// checkCommitted exits unless an earlier attempt has committed the transaction.
func (t transaction) checkCommitted(db *gorm.DB) error {
	var stored Progress
	if err := db.Take(&stored, t.Clerk).Error; err != nil {
		return err
	}
	if stored.Step != t.Step {
		log.Fatalf("step %d of clerk %d was acknowledged, but the database is at step %d", t.Step-1, t.Clerk, stored.Step)
	}
	return nil
}

// addCents reads the account and writes it back, so it relies on the isolation of the transaction.
func addCents(db *gorm.DB, id, cents int) error {
	var account Account
	if err := db.Take(&account, id).Error; err != nil {
		return err
	}
	return db.Model(&Account{}).Where("id = ?", id).Update("cents", account.Cents+cents).Error
}

// A clerk has a pool of connections for each URL.
type clerk map[string]*gorm.DB

func (c clerk) perform(request string) error {
	url, text, _ := strings.Cut(request, " ")
	var t transaction
	if err := json.Unmarshal([]byte(text), &t); err != nil {
		log.Fatal(err)
	}
	if c[url] == nil {
		db, err := gorm.Open(postgres.Open(url), &gorm.Config{Logger: logger.Discard, DisableAutomaticPing: true})
		if err != nil {
			return err
		}
		c[url] = db
	}
	err := c[url].Transaction(t.apply, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	if errors.Is(err, gorm.ErrRecordNotFound) {
		log.Fatalf("a row is missing for %s", text)
	}
	return err
}

func serve(number int) {
	requests := bufio.NewScanner(os.NewFile(uintptr(3+2*number), "requests"))
	responses := os.NewFile(uintptr(4+2*number), "responses")
	pools := clerk{}
	for requests.Scan() {
		if err := pools.perform(requests.Text()); err != nil {
			fmt.Fprintf(responses, "%q\n", err)
		} else {
			fmt.Fprintln(responses, "ok")
		}
	}
}

func main() {
	clerks, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var running sync.WaitGroup
	for number := range clerks {
		running.Go(func() { serve(number) })
	}
	running.Wait()
}
