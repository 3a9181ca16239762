package migrate

import "github.com/outrider-dev/outrider"

// duplicateCheck returns a comment with the statements that precede the INSERT of a unique task on MySQL.
func duplicateCheck(o Options) string {
	if o.Dialect != outrider.MySQL || o.Set != Tasks {
		return ""
	}
	table := "outbox_tasks"
	if o.Schema != "" {
		table = backquote(o.Schema) + "." + table
	}
	return "-- Inserting a duplicate blocks other tasks until the transaction ends. If the task has a unique key, first look for it:\n" +
		commentedOut("select id from "+table+" where task_type = ? and unique_now = concat(?, '.')") +
		"-- If there is a row, run this with its id. If that changes the row, the task is a duplicate: omit the insert.\n" +
		commentedOut("update "+table+" set asked = asked + 1 where id = ? and unique_now is not null") +
		"-- On MariaDB with innodb_snapshot_isolation, run only the insert.\n"
}
