package migrate

import "strings"

// hasIDDefaultSQL returns a query that reports whether a column of a MySQL table generates IDs.
func hasIDDefaultSQL(table, column string) string {
	return `select exists (select 1 from information_schema.columns where table_schema = database()
		and table_name = '` + table + `' and column_name = '` + column + `' and column_default like '%uuid()%')`
}

// onlyIDDefault reports whether an ID column on MySQL has only gained or lost its generating default.
// Relays work either way, and must start if a migration was interrupted before it was recorded.
func onlyIDDefault(what string, was, now line) bool {
	isID := what == "column outbox_events.event_id" || what == "column outbox_tasks.task_id"
	return isID && was.def == "binary(16)" && now.def == was.def &&
		(now.expr == "" || now.expr == "default NULL" || strings.Contains(now.expr, "uuid()"))
}
