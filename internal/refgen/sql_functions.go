// SPDX-License-Identifier: Apache-2.0

package main

import (
	_ "embed"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/sql/scalar"
)

//go:embed sql_functions.txt
var sqlFunctionsIntroduction string

// firstTopics are the sections that open the list of SQL functions. The others follow in the table's order.
var firstTopics = []string{
	"Nulls and conditions", "Numbers", "Powers and angles", "Bits", "Text", "Search and patterns", "Formatting", "Similarity",
}

func writeSQLFunctions(w io.Writer) {
	code := func(text string) string { return "`" + text + "`" }
	topics := slices.Clone(firstTopics)
	rows := map[string]string{}
	for _, o := range scalar.Overloads() {
		if !slices.Contains(topics, o.Topic) {
			topics = append(topics, o.Topic)
		}
		summary := o.Summary
		if aliases := o.Names[1:]; len(aliases) > 0 {
			summary += " Also " + code(strings.Join(aliases, "`, `")) + "."
		}
		for _, text := range []string{code(o.Signature), summary, code(o.Example)} {
			rows[o.Topic] += "| " + strings.ReplaceAll(text, "|", `\|`) + " "
		}
		rows[o.Topic] += "|\n"
	}
	fmt.Fprint(w, sqlFunctionsIntroduction)
	for _, topic := range topics {
		fmt.Fprintf(w, "\n## %s\n\n| Function | Result | This is true |\n| --- | --- | --- |\n%s", topic, rows[topic])
	}
}
