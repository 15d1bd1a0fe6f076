// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// serverVersion is the year and month of a release, such as 2407 for 24.7.
type serverVersion int

const (
	// oldestVersion is the first release with long-term support that has insert_deduplication_token.
	oldestVersion serverVersion = 2208
	// viewTokensVersion is the first release that derives a token for each materialized view. Earlier ones
	// would take the blocks of different views for duplicates, and keep a duplicate from the views instead.
	viewTokensVersion serverVersion = 2407
	// allViewsVersion is the last release that is known to list all views of a table to every user who sees
	// the table. Release 26.12 omits those on which the user has no grant.
	allViewsVersion serverVersion = 2609
)

const (
	tokenSetting            = "insert_deduplication_token"
	deduplicateViewsSetting = "deduplicate_blocks_in_dependent_materialized_views"
	ignoreViewErrorsSetting = "materialized_views_ignore_errors"
	waitForAsyncSetting     = "wait_for_async_insert"
)

// requiredSettings override those of the user's profile under which a confirmed insert could lose or
// change rows, or one with many partitions would always fail. If the profile forbids that, inserts fail.
var requiredSettings = map[string]string{
	"async_insert":                               "0",
	"insert_distributed_sync":                    "1",
	"input_format_native_allow_types_conversion": "0",
	"input_format_null_as_default":               "0",
	"max_partitions_per_insert_block":            "0",
}

// preferredSettings are left out if the user's profile has made them read-only.
var preferredSettings = map[string]string{
	// The table's own async_insert overrides that of the request, but not for data above this size.
	"async_insert_max_data_size": "1",
	waitForAsyncSetting:          "1",
	// Some versions check this before they find that the insert is synchronous.
	"throw_if_deduplication_in_dependent_materialized_views_enabled_with_async_insert": "0",

	"insert_deduplicate":    "1",
	"deduplicate_insert":    "enable",
	deduplicateViewsSetting: "1",

	// The table commits before its views see the rows.
	"wait_for_part_commit_in_dependent_materialized_views": "1",
}

// sessionSetting is a row of system.settings, which every user may read.
type sessionSetting struct {
	Name, Value string
	Fixed       bool
}

// readServerVersion returns an error if the server is too old. Every release understands its query.
func (s *sink) readServerVersion(ctx context.Context) (serverVersion, error) {
	rows, err := query[struct{ Version string }](ctx, s.client, "SELECT version() AS Version")
	if err != nil {
		return 0, err
	}
	var year, month serverVersion
	for _, row := range rows {
		_, _ = fmt.Sscanf(row.Version, "%d.%d", &year, &month) // anything else counts as too old
	}
	version := 100*year + month
	if version < oldestVersion {
		return 0, fmt.Errorf("the server has version %d.%d; upgrade it to %d.%d or later",
			year, month, oldestVersion/100, oldestVersion%100)
	}
	return version, nil
}

// readInsertSettings returns the settings for inserts into a table with the given engine clause. It leaves
// out those that the server lacks, which predates the behavior that they turn off. delayCommits adds
// delayedStreamsSetting.
func (s *sink) readInsertSettings(
	ctx context.Context, version serverVersion, engine string, delayCommits bool,
) (url.Values, error) {
	wanted := maps.Clone(requiredSettings)
	maps.Copy(wanted, preferredSettings)
	if version < viewTokensVersion {
		delete(wanted, deduplicateViewsSetting)
	}
	if delayCommits {
		wanted[delayedStreamsSetting] = allStreams
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		names = append(names, quoteText(name))
	}
	known, err := query[sessionSetting](ctx, s.client, "SELECT name AS Name, value AS Value, toBool(readonly) AS Fixed "+
		"FROM system.settings WHERE name IN ("+strings.Join(names, ", ")+")")
	if err != nil {
		return nil, err
	}

	settings := url.Values{}
	for _, current := range known {
		name := current.Name
		required := requiredSettings[name] != "" || name == waitForAsyncSetting && strings.Contains(engine, "async_insert")
		if required || !current.Fixed || current.Value == wanted[name] {
			settings.Set(name, wanted[name])
		}
	}
	return settings, s.verifySettings(ctx, settings)
}

// verifySettings reads back the token and those of some insert settings that are required. They are sent
// as parameters of the URL, which a proxy may drop.
func (s *sink) verifySettings(ctx context.Context, settings url.Values) error {
	sent := maps.Clone(settings)
	maps.DeleteFunc(sent, func(name string, _ []string) bool { return requiredSettings[name] == "" })
	sent.Set(tokenSetting, "nervix")
	var names []string
	for name := range sent {
		names = append(names, quoteText(name))
	}
	effective, err := queryWith[sessionSetting](ctx, s.client,
		"SELECT name AS Name, value AS Value FROM system.settings WHERE name IN ("+strings.Join(names, ", ")+")", sent)
	for _, setting := range effective {
		if setting.Value != sent.Get(setting.Name) {
			return fmt.Errorf("the setting %s does not reach the server, so an insert could lose or change rows; "+
				"have the proxy pass on the parameters of the URL, or connect without it", setting.Name)
		}
	}
	return err
}

// insertSettings returns the settings of one insert, which the caller may modify.
func (s *sink) insertSettings(token string) url.Values {
	settings := maps.Clone(s.plan.settings)
	if s.lacksMemory {
		settings.Del(delayedStreamsSetting)
	}
	settings.Set(tokenSetting, token)
	return settings
}
