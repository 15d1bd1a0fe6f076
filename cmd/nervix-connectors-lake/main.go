// SPDX-License-Identifier: Apache-2.0

// Command nervix-connectors-lake serves the Iceberg and Parquet connectors of Nervix, one kind per
// process. nervixd finds it in its own directory and starts it when a pipeline needs it.
//
// It is a module of its own, so that the other programs do not depend on what iceberg-go imports.
package main

import (
	"fmt"
	"os"

	_ "github.com/nervix-go/nervix/cmd/nervix-connectors-lake/internal/ballast"
	"github.com/nervix-go/nervix/connectors/lake/iceberg"
	"github.com/nervix-go/nervix/connectors/lake/parquet"
	"github.com/nervix-go/nervix/internal/drivers"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func main() {
	if len(os.Args) == 2 && os.Args[1] == "--parquet-columns" { // nervix init passes a file as standard input
		if err := parquet.Describe(os.Stdout, os.Stdin); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	drivers.Serve(map[string]func() sdk.Connector{
		"iceberg_rest": iceberg.Connector,
		"parquet_file": parquet.FileConnector,
		"parquet_s3":   parquet.S3Connector,
	})
}
