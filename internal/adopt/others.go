package adopt

import (
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
)

// findJobs looks for what removes rows: triggers and scheduled statements.
func (l *look) findJobs() error {
	jobs, err := l.jobs()
	if err != nil {
		return err
	}
	// Only a statement that deletes from the table, not one that speaks of it.
	removes := regexp.MustCompile("(?i)\\b(?:delete\\s+(?:\\w+\\s+){0,2}from|truncate(?:\\s+table)?)\\s+(?:only\\s+)?[\\w\"`.]*\\b" + regexp.QuoteMeta(l.bare) + `\b`)
	marker, _ := l.marker()
	for _, job := range jobs {
		if !removes.MatchString(job) {
			continue
		}
		l.removed = true
		switch s := l.Table.Status; {
		case marker != "" && !strings.Contains(strings.ToLower(job), strings.ToLower(marker)):
			l.found("deletes", "a trigger or scheduled job deletes rows regardless of their status, so undelivered events can be lost", oneLine(job), "restrict the statement to delivered rows")
		case s != nil && s.Failed != "" && takes(job, s.Column, s.Failed):
			l.found("failed-deleted", "a trigger or scheduled job deletes failed events, so they cannot be investigated or retried", oneLine(job), "keep failed rows until an operator retries or skips them")
		default:
			l.found("deletes", "a trigger or scheduled job deletes rows; verify that it keeps undelivered events", oneLine(job), "")
		}
	}
	return nil
}

// findBonds looks at what stands in the way of partitions, and of deleting.
func (l *look) findBonds() error {
	for _, x := range l.indexes {
		if x.unique && !x.primary && l.kind == "table" {
			l.found("unique", "a unique index prevents partitioning by time, and no longer rejects a duplicate once the original row is deleted", "index "+x.String(), "")
		}
	}
	keys, err := l.foreignKeys()
	for _, k := range keys {
		l.found("foreign-key", "a foreign key can make deletions fail or cascade", oneLine(k), "")
	}
	return err
}

func oneLine(s string) string {
	s = strings.Join(strings.Fields(s), " ")
	if r := []rune(s); len(r) > 200 {
		return string(r[:200]) + "..."
	}
	return s
}

// jobs are the triggers and scheduled statements that speak of the table, whosever they are.
func (l *look) jobs() ([]string, error) {
	name := l.text("%" + l.bare + "%")
	switch l.dialect {
	case outrider.Postgres:
		out, err := l.list(`select pg_get_triggerdef(t.oid) || ': ' || p.prosrc from pg_trigger t join pg_proc p on p.oid = t.tgfoid where not t.tgisinternal and p.prosrc ilike ` + name)
		if err != nil || l.number(`select count(*) from pg_class where oid = to_regclass('cron.job')`) == 0 {
			return out, err
		}
		cron, _ := l.list(`select command from cron.job`) // not for everybody to see
		return append(out, cron...), nil
	case outrider.MySQL: // another schema's has to name this one
		return l.list(`select concat('event ', event_name, ': ', event_definition) from information_schema.events
				where event_definition like ` + name + ` and (event_schema = ` + l.schema + ` or event_definition like concat('%', ` + l.schema + `, '%'))
			union all select concat('trigger ', trigger_name, ': ', action_statement) from information_schema.triggers
				where action_statement like ` + name + ` and (event_object_schema = ` + l.schema + ` or action_statement like concat('%', ` + l.schema + `, '%'))`)
	}
	return l.list(`select sql from sqlite_master where type = 'trigger'`)
}

// checks are the definitions of the table's.
func (l *look) checks() ([]string, error) {
	switch l.dialect {
	case outrider.Postgres:
		return l.list(`select pg_get_constraintdef(oid) from pg_constraint where contype = 'c' and conrelid = to_regclass(` + l.text(l.table) + `) order by conname`)
	case outrider.MySQL: // a name is the schema's, and in MariaDB the table's
		return l.list(`select check_clause from information_schema.check_constraints natural join information_schema.table_constraints
			where constraint_schema = ` + l.schema + ` and table_name = ` + l.text(l.bare) + ` order by constraint_name`)
	}
	tables, err := l.list(`select sql from sqlite_master where type = 'table' and name = ` + l.text(l.bare))
	if err != nil {
		return nil, err
	}
	return check.FindAllString(strings.Join(tables, "\n"), -1), nil
}

// check finds checks in the definition of a table.
var check = regexp.MustCompile(`(?i)\bcheck\s*\((?:[^()]|\([^()]*\))*\)`)

func (l *look) foreignKeys() ([]string, error) {
	name := l.text(l.bare)
	switch l.dialect {
	case outrider.Postgres:
		table := `to_regclass(` + l.text(l.table) + `)`
		return l.list(`select conname || ' on ' || conrelid::regclass || ': ' || pg_get_constraintdef(oid) from pg_constraint
			where contype = 'f' and (conrelid = ` + table + ` or confrelid = ` + table + `) order by 1`)
	case outrider.MySQL:
		return l.list(`select concat(constraint_name, ' on ', table_name, ' references ', referenced_table_name) from information_schema.referential_constraints
			where constraint_schema = ` + l.schema + ` and table_name = ` + name + ` or unique_constraint_schema = ` + l.schema + ` and referenced_table_name = ` + name + ` order by 1`)
	}
	return l.list(`select m.name || ' references ' || k."table" from sqlite_master m, pragma_foreign_key_list(m.name) k where m.type = 'table' and ` + name + ` in (m.name, k."table") order by 1`)
}
