// SPDX-License-Identifier: Apache-2.0

package session

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A setting describes a run-time parameter.
type setting struct {
	// name has the case that PostgreSQL shows.
	name, initial string
	// values is the zero value if the setting cannot be changed.
	values valueSet
	// reported means that clients are notified of its value.
	reported bool
	// ignoredBecause, unless it is empty, says why a value other than the initial one has no effect.
	ignoredBecause string
}

// A valueSet has the valid values of a setting.
type valueSet struct {
	// normalize returns a value as SHOW prints it.
	normalize func(string) (_ string, valid bool)
	// description completes the sentence "the setting must be".
	description string
}

const (
	readCommitted  = "read committed"
	repeatableRead = "repeatable read"
	serializable   = "serializable"
)

var isolationLevels = []string{readCommitted, "read uncommitted", repeatableRead, serializable}

var (
	intervalStyles = valueSet{normalize: oneOf("postgres", "iso_8601").normalize, description: "postgres or iso_8601"}
	encodings      = valueSet{normalize: normalizeEncoding, description: "UTF8"}
	dateStyles     = valueSet{normalize: normalizeDateStyle, description: "ISO"}
	alwaysOn       = valueSet{normalize: normalizeOn, description: "on"}
	anyText        = valueSet{normalize: func(v string) (string, bool) { return v, true }}
	roleNames      = valueSet{normalize: normalizeRole, description: "the name of a role, or none"}
	booleans       = valueSet{normalize: normalizeBool, description: "on or off"}
	durations      = valueSet{
		normalize: normalizeDuration, description: "milliseconds or a duration such as '5s', up to 24 days",
	}
)

// settingTable has the settings by their lower-case names.
var settingTable = indexSettings([]setting{
	{name: "consistency", initial: "transactional", values: oneOf("transactional", "stale", "eventual")},
	{name: "foreign_keys", initial: "reject", values: oneOf("reject", notEnforced)},
	{name: "statement_timeout", initial: "0", values: durations},
	{name: "lock_timeout", initial: "0", values: durations},
	{name: "idle_in_transaction_session_timeout", initial: "0", values: durations},
	{name: "idle_session_timeout", initial: "0", values: durations},
	{name: "client_min_messages", initial: "notice", values: oneOf(
		"error", "warning", "notice", "info", "log", "debug", "debug1", "debug2", "debug3", "debug4", "debug5")},
	{name: "default_transaction_isolation", initial: readCommitted, values: oneOf(isolationLevels...)},
	{name: "default_transaction_read_only", initial: "off", values: booleans, reported: true},
	{name: "default_transaction_deferrable", initial: "off", values: booleans},
	{name: "transaction_isolation", values: oneOf(isolationLevels...)},
	{name: "transaction_read_only", values: booleans},
	{name: "transaction_deferrable", values: booleans},

	{name: "application_name", values: anyText, reported: true},
	{name: "bytea_output", initial: "hex", values: only("hex")},
	{name: "client_encoding", initial: "UTF8", values: encodings, reported: true},
	{name: "DateStyle", initial: defaultDateStyle, values: dateStyles, reported: true},
	{name: "IntervalStyle", initial: "postgres", values: intervalStyles, reported: true},
	{name: "lc_numeric", initial: "C", values: anyText},
	{name: "lc_time", initial: "C", values: anyText},
	{name: "role", initial: noRole, values: roleNames},
	{name: "search_path", initial: `"$user", public`, values: anyText},
	{name: "standard_conforming_strings", initial: "on", values: alwaysOn, reported: true},
	{name: "TimeZone", initial: "UTC", values: only("UTC", "Etc/UTC", "GMT", "Etc/GMT", "Z", "0", "+00:00"), reported: true},

	{name: "enable_seqscan", initial: "on", values: booleans, ignoredBecause: "a query uses an index whenever it can"},
	{name: "jit", initial: "off", values: booleans, ignoredBecause: "queries are not compiled to machine code"},
	{name: "lc_messages", initial: "C", values: anyText, ignoredBecause: "messages are always in English"},
	{name: "lc_monetary", initial: "C", values: anyText, ignoredBecause: "there is no type money"},
	{name: "synchronous_commit", initial: "on", values: anyText, ignoredBecause: "every commit waits until it is durable"},
	{name: "work_mem", initial: "4MB", values: anyText, ignoredBecause: "the flag --query-memory of the node limits a query"},

	// Drivers and pg_dump set these by themselves, so they get no notice.
	{name: "check_function_bodies", initial: "on", values: booleans},
	{name: "default_table_access_method", initial: "heap", values: anyText},
	{name: "default_tablespace", values: anyText},
	{name: "escape_string_warning", initial: "on", values: booleans},
	{name: "extra_float_digits", initial: "1", values: anyText},
	{name: "row_security", initial: "on", values: booleans},
	{name: "synchronize_seqscans", initial: "on", values: booleans},
	{name: "xmloption", initial: "content", values: anyText},

	{name: "block_size", initial: "8192"},
	{name: "in_hot_standby", initial: "off", reported: true},
	{name: "integer_datetimes", initial: "on", reported: true},
	{name: "is_superuser", initial: "off", reported: true},
	{name: "lc_collate", initial: "C"},
	{name: "lc_ctype", initial: "C"},
	{name: "max_identifier_length", initial: "63"},
	{name: "max_index_keys", initial: "32"},
	{name: "password_encryption", initial: "scram-sha-256"},
	{name: "server_encoding", initial: "UTF8", reported: true},
	{name: "server_version", initial: "15.0", reported: true},
	{name: "server_version_num", initial: "150000"},
	{name: "session_authorization", reported: true},
})

func indexSettings(list []setting) map[string]*setting {
	byName := make(map[string]*setting, len(list))
	for i, s := range list {
		byName[strings.ToLower(s.name)] = &list[i]
	}
	return byName
}

func oneOf(values ...string) valueSet {
	return valueSet{description: "one of " + strings.Join(values, ", "), normalize: func(v string) (string, bool) {
		v = strings.ToLower(v)
		return v, slices.Contains(values, v)
	}}
}

// only accepts the spellings of one value, the first of which is shown.
func only(spellings ...string) valueSet {
	return valueSet{description: spellings[0], normalize: func(v string) (string, bool) {
		matches := func(s string) bool {
			return strings.EqualFold(strings.ReplaceAll(s, " ", ""), strings.ReplaceAll(v, " ", ""))
		}
		return spellings[0], slices.ContainsFunc(spellings, matches)
	}}
}

func normalizeBool(v string) (string, bool) {
	switch strings.ToLower(v) {
	case "on", "true", "t", "yes", "y", "1":
		return "on", true
	case "off", "false", "f", "no", "n", "0":
		return "off", true
	}
	return "", false
}

func normalizeRole(v string) (string, bool) { return strings.ToLower(v), v != "" }

func normalizeOn(v string) (string, bool) {
	v, _ = normalizeBool(v)
	return v, v == "on"
}

var durationUnits = []struct {
	name   string
	length time.Duration
}{
	{"d", 24 * time.Hour}, {"h", time.Hour}, {"min", time.Minute}, {"s", time.Second},
	{"ms", time.Millisecond}, {"", time.Millisecond}, {"us", time.Microsecond},
}

// parseDuration reads a number with an optional unit, and rounds it to milliseconds.
func parseDuration(v string) (_ time.Duration, valid bool) {
	for _, unit := range durationUnits {
		digits, hasUnit := strings.CutSuffix(strings.TrimSpace(v), unit.name)
		if !hasUnit {
			continue
		}
		number, err := strconv.ParseFloat(strings.TrimSpace(digits), 64)
		milliseconds := math.Round(number * float64(unit.length) / float64(time.Millisecond))
		if err == nil && milliseconds >= 0 && milliseconds <= math.MaxInt32 {
			return time.Duration(milliseconds) * time.Millisecond, true
		}
	}
	return 0, false
}

func normalizeDuration(v string) (string, bool) {
	d, valid := parseDuration(v)
	for _, unit := range durationUnits {
		if d > 0 && d%unit.length == 0 {
			return strconv.FormatInt(int64(d/unit.length), 10) + unit.name, true
		}
	}
	return "0", valid
}
