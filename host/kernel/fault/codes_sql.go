// SPDX-License-Identifier: Apache-2.0

package fault

// Codes of SQL tables, views and queries.
const (
	SQLUnsupported Code = "sql.unsupported"
	SQLName        Code = "sql.name"
	SQLType        Code = "sql.type"
	SQLGrouping    Code = "sql.grouping"
	SQLVolatile    Code = "sql.volatile"
	SQLUpdating    Code = "sql.updating"
	SQLLimit       Code = "sql.limit"
	SQLOwned       Code = "sql.owned"
	SQLSource      Code = "sql.source"
	SQLUnbounded   Code = "sql.unbounded"
	SQLComputed    Code = "sql.computed"
	SQLHistory     Code = "sql.history"
	SQLHistoryLost Code = "sql.history_lost"
	SQLAtLeastOnce Code = "sql.at_least_once"
	SQLSnapshotOld Code = "sql.snapshot_old"
	SQLIncomplete  Code = "sql.incomplete"
	SQLOutdated    Code = "sql.outdated"
	SQLSourceDown  Code = "sql.source_down"
	SQLHeldBack    Code = "sql.held_back"

	SQLMasked        Code = "sql.masked"
	SQLMissingColumn Code = "sql.missing_column"
)

func sqlCodes() []Entry {
	return []Entry{
		{SQLUnsupported, ClassUser, RetryNever, "A query uses a construct that is not supported.", ""},
		{SQLName, ClassUser, RetryNever, "A name in a query is unknown, ambiguous or repeated.", ""},
		{SQLType, ClassUser, RetryNever, "An operator or function does not accept these arguments.", ""},
		{SQLGrouping, ClassUser, RetryNever, "A column is neither grouped nor aggregated.",
			"add it to GROUP BY, or write GROUP BY ALL"},
		{SQLVolatile, ClassUser, RetryNever, "A volatile expression is applied to rows that can be retracted.",
			"compute it in a subquery, before grouping, ranking or joining"},
		{SQLUpdating, ClassUser, RetryNever, "This reader cannot apply the changes of an updating view.", ""},
		{SQLLimit, ClassUser, RetryNever, "A query exceeds a limit on its size.", ""},
		{SQLSnapshotOld, ClassUser, RetryNever, "The epoch that a query was reading is no longer kept.",
			"run the query again; if it takes 10 minutes, simplify it or create a view for it"},
		{SQLOwned, ClassUser, RetryNever, "The object belongs to a table or view.", "change or drop the table or view"},
		{SQLSource, ClassUser, RetryNever, "The tables or columns of a source could not be inferred.", ""},
		{SQLUnbounded, ClassUser, RetryNever, "A warning: the state of a view grows without bound.",
			"group or join by a window, or keep recent rows with WHERE ts > now() - INTERVAL '1' DAY"},
		{SQLComputed, ClassUser, RetryNever, "A notice: a view cannot be maintained, and is computed when it is read.", ""},
		{SQLHistory, ClassUser, RetryNever, "A warning: a view does not cover the earlier rows of a table.", ""},
		{SQLHistoryLost, ClassUser, RetryNever, "A change would discard state that cannot be computed again.",
			"add ACCEPT LOSS to the statement, or create the new view under another name"},
		{SQLIncomplete, ClassUser, RetryNever, "A warning: a statement has read an incomplete table or view.",
			"correct the cause and run REFRESH MATERIALIZED VIEW, or accept the loss with ACKNOWLEDGE"},
		{SQLOutdated, ClassUser, RetryNever, "A warning: a view has the plan of a release that misread its query.",
			"run REFRESH MATERIALIZED VIEW"},
		{SQLSourceDown, ClassUser, RetryNever, "A warning: a statement has read a table or view whose source is down.",
			"the node keeps reconnecting; DESCRIBE shows the state of the source"},
		{SQLHeldBack, ClassUser, RetryNever, "A warning: a statement has read a view whose next epoch is held back.",
			"find the costly view in nervix.relations, and correct or drop it"},
		{SQLMasked, ClassUser, RetryNever, "A warning: COPY has written nulls in place of a SENSITIVE column.",
			"copy such values with INSERT .. SELECT, or with BACKUP and RESTORE"},
		{SQLMissingColumn, ClassUser, RetryNever, "A warning: a query has read a file that lacks a column of its table.",
			"check the spelling of the column, or create the table with LIKE SOURCE"},
		{SQLAtLeastOnce, ClassUser, RetryNever, "A warning: a view can count a row twice after a failure.",
			"read a table with a PRIMARY KEY, or a source that numbers its rows"},
	}
}
