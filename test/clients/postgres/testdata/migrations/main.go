// SPDX-License-Identifier: Apache-2.0

// This program migrates the database at DATABASE_URL with the library that its argument names: migrate or gorm.
package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/golang-migrate/migrate/v4"
	_ "github.com/golang-migrate/migrate/v4/database/pgx/v5"
	_ "github.com/golang-migrate/migrate/v4/source/file"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

type Customer struct {
	gorm.Model
	Name   string `gorm:"size:40;uniqueIndex;not null"`
	Orders []Order
}

type Order struct {
	ID         uint
	CustomerID uint
	Units      int `gorm:"default:1;check:units > 0"`
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	address := os.Getenv("DATABASE_URL")
	if os.Args[1] == "migrate" {
		_, rest, _ := strings.Cut(address, ":")
		m, err := migrate.New("file://migrations/sql", "pgx5:"+rest)
		check(err)
		check(m.Up())
		fmt.Println(m.Version())
		return
	}
	db, err := gorm.Open(postgres.Open(address), &gorm.Config{Logger: logger.Discard})
	check(err)
	for range 2 { // the second run reads the catalog
		check(db.AutoMigrate(&Customer{}, &Order{}))
	}
	check(db.Create(&Customer{Name: "ann", Orders: []Order{{Units: 3}}}).Error)
}
