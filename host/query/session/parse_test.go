// SPDX-License-Identifier: Apache-2.0

package session

import "testing"

// commandTags has the tag of each text, "" if it is not a command, or the code of its error.
var commandTags = map[string]string{
	"/* pool */ begin work isolation level read uncommitted not deferrable;;": "BEGIN",

	"START": "", "RESET INGESTOR i": "", "SHOW TABLES": "", "SHOW CREATE": "SHOW", "SHOW CREATE VIEW": "", "": "",
	"COPY (SELECT (1)) TO STDOUT":       "",
	"start transaction":                 "START TRANSACTION",
	`DEALLOCATE PREPARE "All"`:          "DEALLOCATE",
	"RESET SESSION AUTHORIZATION":       "RESET",
	"SET SESSION AUTHORIZATION DEFAULT": "SET",
	"SET LOCAL TIME ZONE LOCAL":         "SET",
	"DECLARE c CURSOR FOR SUBSCRIBE t":  "DECLARE CURSOR",
	"FETCH 18446744073709551615 c":      "FETCH",
	"FETCH -1 c":                        "cursor.state",
	"COMMIT; COMMIT":                    "syntax.unexpected",
	"SET a.b = 'open":                   "syntax.unexpected",
	"DECLARE":                           "syntax.unexpected",
}

func TestParseCommand(t *testing.T) {
	for text, want := range commandTags {
		got := ""
		if c, err := parseCommand(text); err != nil {
			got = string(codeOf(err))
		} else if c != nil {
			got = c.tag
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func FuzzParseCommand(f *testing.F) {
	for text := range commandTags {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseCommand(text)
		if c == nil || err != nil {
			return
		}
		if c.count < 0 || c.source > len(text) {
			t.Errorf("%+v", c)
		}
		for _, a := range c.assignments {
			if next, err := defaultSettings.with(a, true); err == nil && next.timeout < 0 {
				t.Errorf("the timeout is %v", next.timeout)
			}
		}
	})
}
