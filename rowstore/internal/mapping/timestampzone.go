package mapping

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// sessionClock matches a function for the current time in the zone of the session.
var sessionClock = regexp.MustCompile(`(?i)\b(?:(?:now|sysdate|curdate)\s*\(|(?:current_timestamp|current_date|localtimestamp)\b)`)

// checkTimestampColumns checks the columns of timestamp_zone. The key cannot convert the SQL in
// where. It therefore accepts a column that has no role only if where does not appear to depend on that.
func checkTimestampColumns(t *Table) error {
	for _, name := range t.TimestampZone.Columns {
		c, inWhere := t.Columns[name], t.whereReads(name)
		switch mapped := slices.Contains(t.TimeColumns(), name); {
		case c == nil, !mapped && !c.AutoUpdated && !inWhere:
			return outrider.WithHint(fmt.Errorf("timestamp_zone: column %q is not mapped as a time", name),
				"list only columns that keys such as created_at name, that where reads, or that have ON UPDATE")
		case c.Class != sqldb.Instant:
			return sqldb.NotTimestamp(name)
		case !mapped && inWhere && sessionClock.MatchString(t.Where) && !strings.Contains(strings.ToLower(t.Where), "convert_tz"):
			return outrider.WithHint(fmt.Errorf("timestamp_zone: where reads column %s and the current time, but converts neither", name),
				"in the comparison with that column, write the current time as convert_tz(utc_timestamp(6), '+00:00', ZONE); outrider adopt --query prints the condition")
		}
	}
	return nil
}

func (t *Table) whereReads(column string) bool {
	return slices.Contains(t.sql.columns[t.sql.condition], column)
}
