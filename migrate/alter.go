package migrate

import (
	"fmt"
	"regexp"
	"strings"
)

// alterName names the variable and the prepared statement of a conditional ALTER TABLE.
const alterName = "outrider_alter"

var addOrDrop = regexp.MustCompile(`(?ms)^alter table (\w+) (add|drop) (column|index) (\w+).*?;$`)

// repeatableAlters rewrites the MySQL statements that add or drop columns or indexes, so that an
// interrupted migration can run again. MySQL has no IF NOT EXISTS for them. Each statement is
// atomic, so its first change shows whether it has run.
func repeatableAlters(text string) string {
	return addOrDrop.ReplaceAllStringFunc(text, func(statement string) string {
		match := addOrDrop.FindStringSubmatch(statement)
		table, verb, kind, name := match[1], match[2], match[3], match[4]
		catalog := map[string]string{"column": "columns", "index": "statistics"}[kind]
		needed := map[string]string{"add": "not exists", "drop": "exists"}[verb]
		statement = strings.TrimSuffix(commentLine.ReplaceAllString(statement, ""), ";")
		return fmt.Sprintf(`set @%[1]s = if(%[2]s (select 1 from information_schema.%[3]s
    where table_schema = database() and table_name = '%[4]s' and %[5]s_name = '%[6]s'),
    '%[7]s', 'do 0');
prepare %[1]s from @%[1]s;
execute %[1]s;
deallocate prepare %[1]s;`, alterName, needed, catalog, table, kind, name, strings.ReplaceAll(statement, "'", "''"))
	})
}
